// Browser check: shows one notice before the sign-in if the browser or the address cannot run the chat, or cannot encrypt.
// A classic script in the syntax of 2009, so that it also runs where the modules of the chat cannot be parsed.

(function () {
  /** Set when the user has chosen to go on without encryption. */
  var ACCEPTED = "unencrypted-accepted";
  var BROWSERS =
    "Update it, or use another one: Chrome or Edge 137, Firefox 130, Safari or iOS 17.5, Samsung Internet 30, or newer.";
  var WITHOUT =
    "Without encryption, the server can read what you write, and your encrypted conversations do not work here.";

  var start = function () {};
  // app.js waits for this.
  if (window.Promise)
    /** @type {any} */ (window).browserAccepted = new Promise(function (resolve) {
      start = function () {
        resolve(0);
      };
    });

  /** Whether the browser has the newest features without which the page fails. Each older feature came before them. */
  function canRun() {
    try {
      return (
        CSS.supports("color", "light-dark(red, blue)") &&
        "any" in AbortSignal &&
        "canParse" in URL &&
        "popover" in HTMLElement.prototype &&
        "Segmenter" in Intl &&
        "unicodeSets" in RegExp.prototype
      );
    } catch (ignored) {
      // eslint-disable-line no-unused-vars -- This syntax needs the name.
      // One of the objects is missing.
      return false;
    }
  }

  /** Rejects if the browser lacks the curves of the encryption. */
  function tryCurves() {
    return Promise.all([
      crypto.subtle.generateKey("Ed25519", false, ["sign", "verify"]),
      crypto.subtle.generateKey("X25519", false, ["deriveBits"]),
    ]);
  }

  /** @param {Element} parent @param {string} tag @param {string} name Classes. @param {string} [text] */
  function add(parent, tag, name, text) {
    var element = parent.appendChild(document.createElement(tag));
    element.className = name;
    element.textContent = text || "";
    return element;
  }

  /** Shows the notice, and returns its card. @param {string} title @param {string[]} texts */
  function show(title, texts) {
    var card = add(add(document.body, "div", "welcome browser-notice"), "main", "welcome-card");
    var alert = add(card, "div", "");
    alert.setAttribute("role", "alert");
    add(alert, "h1", "", title);
    texts.forEach(function (text) {
      add(alert, "p", "", text);
    });
    return card;
  }

  /** Reads or changes the choice of the user. @param {(storage: Storage) => unknown} use */
  function withStorage(use) {
    try {
      return use(localStorage);
    } catch (error) {
      console.warn("cannot keep the choice about the encryption:", error);
    }
  }

  /** Starts the chat if the user agrees to use it without encryption. @param {string} title @param {string[]} texts */
  function ask(title, texts) {
    if (
      withStorage(function (storage) {
        return storage.getItem(ACCEPTED);
      })
    )
      return start();
    var card = show(title, texts.concat(WITHOUT));
    add(card, "button", "button plain", "Continue without encryption").onclick = function () {
      withStorage(function (storage) {
        storage.setItem(ACCEPTED, "yes");
      });
      document.body.removeChild(/** @type {Node} */ (card.parentNode));
      start();
    };
  }

  if (!canRun()) {
    show("This browser is too old", ["Rookery needs features that this browser lacks.", BROWSERS]);
  } else if (!window.isSecureContext) {
    ask("This address is not secure", [
      "The address begins with http://. There, browsers turn off encryption, photos, files, calls and notifications.",
      "Open Rookery with https://, or ask its operator for such an address. On the server itself, http://localhost works, too.",
    ]);
  } else {
    tryCurves().then(start, function () {
      ask("This browser cannot encrypt", [
        "This browser is too old for the end-to-end encryption of Rookery.",
        BROWSERS,
      ]);
    });
  }
})();
