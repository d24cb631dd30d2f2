// Page of the application: an encrypted chat between Ann and Bob, and both kinds of logout.

const url = "http://127.0.0.1:8080";
// With a bundler, `openEncryptedChat` of "rookery/encryption" replaces these imports and joins both parts.
/** @type {typeof import("../../web/client/rookery.js")} */
const { openChat } = await import(`${url}/client/rookery.js`);
/** @type {typeof import("../../web/e2ee/seal.js")} */
const { openSeal } = await import(`${url}/chat/parts/seal.js`);

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const showError = (/** @type {Error} */ error) => void (element("error").textContent = error.message);

/** @param {string} path */
async function getJson(path) {
  const response = await fetch(path);
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

const token = async () => (await getJson("/chat-token")).token;
/** Names in the chat, by the application's names. Messages go to these names. @type {Record<string, string>} */
const chatNames = await getJson("/chat-names").catch((error) => {
  showError(error);
  throw error;
});

/** @type {import("../../web/client/rookery.js").Seal} */
const seal = { close: (...given) => encryption.close(...given), open: (message) => encryption.open(message) };
const chat = openChat({ url, login: { token }, seal });
const encryption = openSeal(chat, undefined, { neverClearText: true });
// For trials in the browser's console.
Object.assign(globalThis, { chat, encryption });

const talk = () => chat.talk(`u:${chat.me.value?.user === chatNames.ann ? chatNames.bob : chatNames.ann}`);
/** Returns the application's name for a user of the chat. @param {string} chatName */
const nameOf = (chatName) => Object.keys(chatNames).find((name) => chatNames[name] === chatName) ?? chatName;

function showStatus() {
  const { state, refusal } = chat.link.value;
  const user = chat.me.value?.user;
  const status = user ? `${nameOf(user)}: ${state}, keys ${encryption.device.value.state}` : state;
  element("status").textContent = refusal ? `${status} (${refusal.message})` : status;
}
chat.link.subscribe(showStatus);
encryption.device.subscribe(showStatus);

/** @param {import("../../web/client/rookery.js").Message} message */
function row({ from, body, unreadable, state }) {
  const mark = state === "waiting" || state === "refused" ? ` (${state})` : "";
  const textContent = `${nameOf(from)}: ${unreadable ? "(unreadable)" : body}${mark}`;
  return Object.assign(document.createElement("li"), { textContent });
}

let unsubscribe = () => {};
chat.me.subscribe((me) => {
  unsubscribe();
  element("log").replaceChildren();
  if (!me) return;
  unsubscribe = talk().messages.subscribe((messages) =>
    element("log").replaceChildren(...messages.filter(({ change }) => !change).map(row)),
  );
});

element("say").onsubmit = (event) => {
  event.preventDefault();
  const form = /** @type {HTMLFormElement} */ (event.target);
  element("error").textContent = "";
  if (chat.me.value) talk().send(form.text.value).catch(showError);
  form.reset();
};

/** Ends the login of the application. The chat ends first, because `signOut` needs a token. */
async function leave() {
  await fetch("/logout", { method: "POST" });
  location.assign("/login");
}
element("logout").onclick = () => chat.logout().then(leave).catch(showError);
element("erase").onclick = () => chat.signOut().then(leave).catch(showError);
