// The input of a conversation: text, replies, corrections, mentions, emoji, files and voice messages.

import { announce } from "./announcer.js";
import { t, tNodes } from "../i18n/translation.js";
import { encryptionOf } from "../encryption/encryption.js";
import { chooseFiles, filesOf } from "../media/file-input.js";
import { tintOf } from "../ui/avatar.js";
import { disappearing } from "../messages/disappearing.js";
import { bdi, el, emit, LiveElement } from "../ui/element.js";
import { icon } from "../ui/icon.js";
import { asWritten } from "../messages/imported-messages.js";
import { membersOf, mentionSource, mentionsIn } from "../messages/mention-list.js";
import { withNames, withUserNames } from "../messages/mention-names.js";
import { followMessage } from "../messages/present-message.js";
import { fillQuote, withGroup } from "../messages/quote.js";
import { draftReplyId, findDraftReply, setDraftReply } from "../messages/draft-reply.js";
import { duration } from "../messages/duration.js";
import { bodyWith, mediaOf, partsOf, writtenText } from "../messages/message-text.js";
import { TextField } from "../messages/text-field.js";
import { PreviewBar } from "../previews/preview-bar.js";
import { fitTextArea } from "../ui/text-area.js";
import { toastError } from "../ui/toast.js";
import { BotBar } from "./bot-bar.js";
import { CommandSource } from "./bot-commands.js";
import { catchStrayInput } from "./stray-input.js";

/** @typedef {import("../../client/rookery.js").Chat} Chat */
/** @typedef {import("../../client/rookery.js").Message} Message */
/** @typedef {import("../../client/internal.js").Talk} Talk */
/** @typedef {import("../messages/message-row.js").Context} Context */

/** Time after which a touch on the button holds it, in milliseconds. */
const HOLD_MS = 180;
/** Time in which the browser reports a click after a touch has ended, in milliseconds. */
const CLICK_MS = 350;

export class ComposeBox extends LiveElement {
  /** Set before the element is connected. @type {Chat} */
  chat = /** @type {any} */ (undefined);
  /** Set before the element is connected. @type {Context} */
  context = /** @type {any} */ (undefined);

  /** Set when the element is connected. @type {TextField} */
  #field = /** @type {any} */ (undefined);
  #send = el("button", { type: "submit", class: "send" });
  #banner = el("div", { class: "banner", hidden: true });
  /** @type {{ message: Message, edit: boolean } | undefined} */
  #about;
  /** Ends the updates of the message in the banner. */
  #endFollowing = () => {};
  /** Whether the user has changed the text in this element. */
  #typed = false;
  /** Text that was in the input before a correction began. */
  #before = "";
  /** @type {import("../media/voice-recorder.js").VoiceRecorder | undefined} */
  #recorder;
  /** A new recording would replace one that is about to be shown. @type {Promise<void> | undefined} */
  #restoring;
  #form = el("form");
  #previews = new PreviewBar(this);
  #botBar = new BotBar(this);

  connectedCallback() {
    const { talk } = this.context;
    const group = groupOf(talk);
    const tool = (/** @type {string} */ name, /** @type {string} */ label, /** @type {(at: Element) => void} */ run) =>
      el(
        "button",
        {
          type: "button",
          class: `icon-button ${name}-button`,
          title: label,
          "aria-label": label,
          onclick: (/** @type {Event} */ event) => run(/** @type {Element} */ (event.currentTarget)),
        },
        icon(name),
      );
    const commands = new CommandSource(this, talk.conv, () => this.#field.completions.update());
    const members = mentionSource(() => membersOf(talk), this.context.me);
    this.#field = new TextField({
      label: t("Message"),
      sources: [commands, members],
      onChange: () => this.#changed(),
      onSubmit: () => this.#submit(),
    });
    const { input, completions } = this.#field;
    const form = this.#form;
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      if (this.#recorder && this.#isVoice) void this.#recorder.send();
      else if (this.#isVoice) void this.#record(false);
      else this.#submit();
    });
    form.replaceChildren(
      tool(
        "add",
        t("Add"),
        (at) => void import("./compose-menu.js").then(({ openComposeMenu }) => openComposeMenu(this, talk, at)),
      ),
      el(
        "div",
        { class: "input" },
        input,
        tool("smile", t("Emoji"), (at) => void this.#toggleEmoji(at).catch(toastError)),
        tool("camera", t("Take a photo"), () => chooseFiles("camera", (files) => void this.attach(files))),
      ),
      this.#send,
    );
    // A touch on the button must not close the keyboard of a phone. Safari moves the focus with `mousedown`.
    this.#send.addEventListener("mousedown", (event) => event.preventDefault());
    this.#send.addEventListener("pointerdown", (event) => {
      event.preventDefault();
      if (event.pointerType !== "mouse" && this.#isVoice && !this.#recorder) this.#hold(event);
    });
    input.addEventListener("paste", (event) => this.#pasteFiles(event));
    input.addEventListener("keydown", (event) => this.#key(event));
    catchStrayInput(this);
    const closed = el("p", { class: "closed", hidden: true });
    this.replaceChildren(completions.element, this.#banner, form, closed);
    form.before(this.#previews.element, this.#botBar.element);
    this.watch(encryptionOf(talk.conv), ({ state, bots }) => {
      this.#previews.isEncrypted = state === "encrypted";
      commands.follow(bots);
      this.#botBar.bots = bots;
      this.#resize();
    });

    const refuse = (/** @type {string} */ reason, /** @type {(Node | string)[]} */ ...more) => {
      closed.replaceChildren(reason, ...more);
      closed.hidden = !reason;
      form.hidden = Boolean(reason);
      this.#showBots();
    };
    if (group) {
      this.watch(group, ({ myRole, post }) => {
        refuse(
          myRole === "gone"
            ? t("You are no longer a member of this group.")
            : post === "admins" && myRole !== "admin"
              ? t("Only admins can send messages in this group.")
              : "",
        );
        // The members can arrive after the user has begun a name.
        completions.update();
      });
    } else {
      const user = talk.conv.slice(2);
      this.watch(this.chat.blocked, (blocked) =>
        blocked.has(user)
          ? refuse(
              t("You have blocked this person."),
              " ",
              el("button", {
                type: "button",
                class: "link",
                text: t("Unblock"),
                onclick: () => void this.chat.block(user, false).catch(toastError),
              }),
            )
          : refuse(""),
      );
    }
    let knownDraft = "";
    this.watch(this.chat.conversations, () => {
      const { draft } = talk;
      // Only a change counts: the stored draft lags behind the input.
      if (draft === knownDraft || this.#about?.edit) return;
      knownDraft = draft;
      // Another tab can change the draft. While the user types here, this input is right.
      const isActive = this.#field.hasFocus || this.querySelector("emoji-panel");
      if ((isActive && this.#typed) || draft === this.#field.value) return;
      this.#field.value = draft;
      this.#resize();
    });
    void this.#restoreReply();
    void this.#restoreEdit();
    this.#restoring = this.#restoreRecording().catch(console.warn);
    // A refusal brings an edit back, and another tab can begin or end one.
    const followEdit = () => {
      if (this.#about?.edit && !talk.draftEdit) this.#end();
      else if (!this.#field.value && !this.#about) void this.#restoreEdit();
    };
    const chat = /** @type {import("../../client/internal.js").Client} */ (this.chat);
    this.onDisconnect(
      chat.on(
        "changed",
        (/** @type {{ table: string }[]} */ changes) => changes.some(({ table }) => table === "edits") && followEdit(),
      ),
    );
    this.onDisconnect(
      chat.on("answerMoved", (/** @type {string} */ conv, /** @type {string} */ answer) => {
        const draft = this.#about?.edit ? this.#before : this.#field.value;
        if (conv === talk.conv && !draft.endsWith(answer)) this.#setDraft([draft, answer].filter(Boolean).join("\n"));
      }),
    );
    this.watch(talk.messages, () => {
      this.#label();
      this.#showBots();
    });
    this.onDisconnect(() => this.#endFollowing());
    this.watch(talk.timer, () => this.#label());
    this.#resize();
  }

  /** Shows the quote of a draft again. */
  async #restoreReply() {
    const { talk } = this.context;
    const mid = draftReplyId(talk);
    const message = await findDraftReply(talk);
    if (this.#about || mid !== draftReplyId(talk)) return;
    if (message && !message.erased) this.#showBanner(asWritten(message), false);
    else setDraftReply(talk);
  }

  /** Shows a begun edit again. */
  async #restoreEdit() {
    const { talk } = this.context;
    const edit = talk.draftEdit;
    // Without a connection, the edit of a message that is not stored waits.
    const message = edit && (await talk.find(edit.mid).catch(() => null));
    if (!edit || message === null || this.#about?.edit || edit.mid !== talk.draftEdit?.mid) return;
    if (message && !message.erased) this.#showEdit(message, talk.draftEdit.body);
    else talk.draftEdit = undefined;
  }

  /** @param {Message} message @param {string} body */
  #showEdit(message, body) {
    this.#before = this.#field.value;
    this.#field.value = withNames(membersOf(this.context.talk), writtenText({ ...message, body }));
    this.#showBanner(message, true);
  }

  /** Shows an unsent recording again. */
  async #restoreRecording() {
    const { VoiceRecorder } = await import("../media/voice-recorder.js");
    const recorder = this.isConnected && (await VoiceRecorder.restore(this.context));
    if (!recorder || !this.isConnected || this.#recorder) return;
    // The user can write while it waits.
    this.#form.before(recorder);
    this.#useRecorder(recorder);
  }

  /** Puts the cursor into the input. @override */
  focus() {
    this.#field.focus();
  }

  /** Takes a paste that has happened outside of the input. @param {ClipboardEvent} event */
  paste(event) {
    this.focus();
    if (this.#pasteFiles(event)) return;
    event.preventDefault();
    const text = event.clipboardData?.getData("text/plain");
    if (text) this.#field.insert(text);
  }

  /** Returns whether the clipboard has files. @param {ClipboardEvent} event */
  #pasteFiles(event) {
    const files = filesOf(event.clipboardData);
    if (!files.length) return false;
    event.preventDefault();
    void this.attach(files);
    return true;
  }

  /** @param {Message} message */
  reply(message) {
    this.#end();
    setDraftReply(this.context.talk, message);
    this.#showBanner(message, false);
    this.focus();
  }

  /** @param {Message} message */
  correct(message) {
    this.#end();
    this.#showEdit(message, message.body);
    this.#keepEdit(message);
    this.focus();
  }

  /** Whether the user can send something here. */
  get isOpen() {
    return !this.#form.hidden && !this.matches(".recording");
  }

  /**
   * Shows files with a field for captions, and sends them.
   *
   * @param {readonly File[]} files
   * @param {boolean} [original] Whether photos and videos keep their quality.
   */
  async attach(files, original) {
    if (!files.length || !this.isOpen) return;
    const { openSendFiles } = await import("../media/send-dialog.js");
    const about = this.#about?.edit ? undefined : this.#about;
    // During an edit, the draft is no caption.
    const draft = this.#about?.edit ? this.#before : "";
    openSendFiles(this, {
      context: this.context,
      files,
      original,
      text: about || !this.#about ? this.#field.value : "",
      replyTo: about?.message,
      done: () => this.#clear(),
      keep: (captions) => this.#setDraft([draft, captions].filter(Boolean).join("\n")),
      announce,
    });
  }

  /** @param {string} text */
  #setDraft(text) {
    if (this.#about?.edit) this.#before = text;
    else this.#field.value = text;
    this.context.talk.write(text);
    this.#resize();
  }

  /** Adds the content that another app has shared. The user still sends it. @param {{ text: string, files: File[] }} shared */
  async receive({ text, files }) {
    if (this.#about?.edit) this.#end();
    const { length } = this.#field.value;
    if (text) this.#field.insert(length ? `\n${text}` : text, length, length);
    await this.attach(files);
  }

  /**
   * Sends a sticker or a card, as the reply if one was begun. The typed text stays.
   *
   * @param {(talk: Context["talk"], options: { replyTo?: Message, ttl?: number }) => Promise<Message>} send
   */
  sendBeside(send) {
    const { talk } = this.context;
    const replyTo = this.#about?.edit ? undefined : this.#about?.message;
    send(talk, { replyTo, ttl: disappearing(talk) || undefined }).catch(toastError);
    if (replyTo) this.#end();
    emit(this, "message-sent");
  }

  /** Sends a tapped command to a bot. In a group, it only enters the input, with the name of its bot. @param {string} text @param {string} [bot] */
  command(text, bot) {
    if (!this.isOpen) return;
    if (!this.context.group)
      return this.sendBeside((talk, options) => /** @type {Talk} */ (talk).post({ body: text, ...options }));
    if (this.#about?.edit) this.#end();
    this.focus();
    this.#field.insert(`${text.includes("@") ? text : `${text}@${bot}`} `, 0, 0);
    const { input, value } = this.#field;
    input.setSelectionRange(value.length, value.length);
  }

  /** Whether the button is for a recording, because there is no text to send. */
  get #isVoice() {
    return this.matches(".recording") || (!this.#about?.edit && !this.#field.isFilled);
  }

  /** A finger holds the button: it records until it leaves. A short touch is a click. @param {PointerEvent} down */
  #hold(down) {
    const button = this.#send;
    const end = new AbortController();
    const click = new AbortController();
    const begin = setTimeout(() => {
      void this.#record(true);
      // The click at the end would begin another recording.
      button.addEventListener("click", (event) => event.preventDefault(), { signal: click.signal });
    }, HOLD_MS);
    button.setPointerCapture(down.pointerId);
    button.addEventListener(
      "pointermove",
      ({ clientX, clientY }) => this.#recorder?.move(clientX - down.clientX, clientY - down.clientY),
      { signal: end.signal },
    );
    for (const event of ["pointerup", "pointercancel"]) {
      button.addEventListener(
        event,
        () => {
          clearTimeout(begin);
          end.abort();
          setTimeout(() => click.abort(), CLICK_MS);
          this.#recorder?.release();
        },
        { signal: end.signal },
      );
    }
  }

  /** @param {boolean} held Whether a finger holds the button. */
  async #record(held) {
    const { VoiceRecorder } = await import("../media/voice-recorder.js");
    await this.#restoring;
    if (this.#recorder || !this.isConnected) return;
    const recorder = Object.assign(new VoiceRecorder(), { context: this.context, held });
    this.classList.add("recording");
    this.#send.before(recorder);
    this.#useRecorder(recorder);
    await recorder.begin();
  }

  /** @param {import("../media/voice-recorder.js").VoiceRecorder} recorder */
  #useRecorder(recorder) {
    this.#recorder = recorder;
    recorder.takeReply = () => {
      const replyTo = this.#about?.edit ? undefined : this.#about?.message;
      if (replyTo) this.#end();
      return replyTo;
    };
    recorder.addEventListener("recorded", () => {
      this.#recorder = undefined;
      this.classList.remove("recording");
      this.#showButton();
      if (recorder.contains(document.activeElement)) this.#send.focus();
    });
    recorder.addEventListener("refused", () => void (this.#restoring = this.#restoreRecording().catch(toastError)));
    this.#showButton();
  }

  #showButton() {
    const [name, label] =
      this.#about?.edit && !this.#isVoice
        ? ["check", t("Save")]
        : this.#recorder || !this.#isVoice
          ? ["send", t("Send")]
          : ["mic", t("Record a voice message")];
    if (this.#send.ariaLabel === label) return;
    this.#send.replaceChildren(icon(name));
    this.#send.ariaLabel = this.#send.title = label;
  }

  /**
   * Ends a reply or a correction without sending.
   *
   * @returns {boolean} Whether there was one.
   */
  cancel() {
    const active = this.#about !== undefined;
    this.#end();
    return active;
  }

  /** Text of the input, as a message has it. */
  get #text() {
    return withUserNames(membersOf(this.context.talk), this.#field.value);
  }

  /** @param {Message} message */
  #keepEdit(message) {
    this.context.talk.draftEdit = { mid: message.mid ?? "", body: bodyWith(message, this.#text) };
  }

  /** Shows a message above the input, and follows its edits, deletion and expiry. @param {Message} message @param {boolean} edit */
  #showBanner(message, edit) {
    this.#endFollowing();
    this.#fillBanner(message, edit);
    if (!this.isConnected) return;
    this.#endFollowing = followMessage(this.context.talk, message, (present) => {
      if (!present) this.#end();
      else if (present.body !== this.#about?.message.body || present.blocked !== this.#about.message.blocked)
        this.#fillBanner(present, edit);
    });
  }

  /** @param {Message} message @param {boolean} edit */
  #fillBanner(message, edit) {
    const { me, nameOf } = this.context;
    this.#about = { message, edit };
    const title = edit
      ? [t("Edit message")]
      : message.from === me
        ? [t("Reply to yourself")]
        : tNodes("Reply to {name}", { name: bdi(nameOf(message.from)) });
    const isPrivate = message.conv !== this.context.talk.conv;
    this.#banner.className = `banner tint-${tintOf(message.from)}`;
    this.#banner.replaceChildren(
      icon(edit ? "edit" : "reply"),
      fillQuote(
        el("span", { class: "quote" }),
        isPrivate ? withGroup(title, message, this.context) : title,
        message,
        this.context,
      ),
      el(
        "button",
        {
          type: "button",
          class: "icon-button",
          "aria-label": t("Cancel"),
          onclick: () => {
            this.#end();
            this.focus();
          },
        },
        icon("close"),
      ),
    );
    this.#banner.hidden = false;
    this.#resize();
  }

  #end() {
    // A private reply that was begun during an edit waits for its end.
    if (this.#about?.edit) void this.#restoreReply();
    else setDraftReply(this.context.talk);
    if (!this.#about) return;
    const { edit } = this.#about;
    this.#about = undefined;
    this.#endFollowing();
    if (edit) {
      this.#field.value = this.#before;
      this.context.talk.draftEdit = undefined;
    }
    this.#banner.hidden = true;
    this.#banner.replaceChildren();
    this.#resize();
  }

  #submit() {
    const { talk } = this.context;
    const body = this.#text.trim();
    const about = this.#about;
    // A picture can lose its caption, but a message cannot lose its text.
    if (!body && !(about?.edit && mediaOf(about.message))) return;
    if (about?.edit) {
      const { message } = about;
      const edit = { mid: message.mid ?? "", body: bodyWith(message, body) };
      this.#end();
      if (body === writtenText(message)) return;
      // A mentioned user can have left the group.
      const kept = partsOf(body, message.mentions).flatMap(({ user }) => user ?? []);
      const mentions = [...new Set([...kept, ...mentionsIn(talk, body)])];
      talk.edit(message, edit.body, { mentions }).catch((error) => {
        talk.draftEdit ??= edit;
        toastError(error);
      });
      return;
    }
    const mentions = mentionsIn(talk, body);
    const ttl = disappearing(talk);
    void talk.send({
      body,
      ...(about && { replyTo: about.message }),
      ...(mentions.length && { mentions }),
      ...(ttl && { ttl }),
      preview: this.#previews.preview,
    });
    this.#clear();
    emit(this, "message-sent");
  }

  /** Empties the input after its text was sent. */
  #clear() {
    if (!this.#about?.edit) {
      this.#field.value = "";
      this.context.talk.write("");
      this.#end();
      void this.#restoreEdit();
    }
    this.#resize();
  }

  /** @param {Element} button */
  async #toggleEmoji(button) {
    const { toggleEmojiPanel } = await import("../emoji/panel.js");
    toggleEmojiPanel(this, this.#field, button);
  }

  #changed() {
    this.#typed = true;
    if (this.#about?.edit) this.#keepEdit(this.#about.message);
    else this.context.talk.write(this.#field.value);
    this.#resize();
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    if (event.key !== "ArrowUp" || this.#field.value || event.altKey) return;
    event.preventDefault();
    emit(this, "reply-to-last");
  }

  #label() {
    const seconds = disappearing(this.context.talk);
    const text = seconds ? t("Message, disappears after {time}", { time: duration(seconds) }) : t("Message");
    if (this.#field.input.placeholder !== text) this.#field.input.placeholder = text;
  }

  #showBots() {
    if (this.#about?.edit) this.#botBar.update("");
    else this.#botBar.update(this.#field.value, this.#about?.message.from);
  }

  #resize() {
    this.#showBots();
    void this.#previews.update(this.#about?.edit ? "" : this.#field.value);
    this.classList.toggle("filled", this.#field.isFilled);
    this.#showButton();
    fitTextArea(this.#field.input);
  }
}
customElements.define("compose-box", ComposeBox);

/** @param {import("../../client/rookery.js").Talk} talk */
function groupOf(talk) {
  return "group" in talk ? /** @type {import("../../client/rookery.js").GroupTalk} */ (talk).group : undefined;
}
