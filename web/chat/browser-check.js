// Browser check: shows one notice before the sign-in if the browser or the address cannot run the chat, or cannot encrypt,
// or if the start fails.
// A classic script in the syntax of 2009, so that it also runs where the modules of the chat cannot be parsed.

(function () {
  /** Set when the user has chosen to go on without encryption. */
  var ACCEPTED = "unencrypted-accepted";
  /** Addresses of the catalogues by language tag. The bundler defines the constant. @type {Record<string, string>} */
  var ADDRESSES = /** @type {any} */ (globalThis).CATALOGUES;
  /** Texts of the user's language. Only a notice loads them. @type {Record<string, string>} */
  var catalogue = {};
  var lacksStyles = false;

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
      // eslint-disable-next-line no-unused-vars -- This syntax needs the name.
    } catch (ignored) {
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
  function showNotice(title, texts) {
    var card = add(add(document.body, "div", "welcome browser-notice"), "main", "welcome-card");
    var alert = add(card, "div", "");
    alert.setAttribute("role", "alert");
    // In an old browser, no module has set the direction of the page.
    card.dir = "auto";
    add(alert, "h1", "", title);
    texts.forEach(function (text) {
      add(alert, "p", "", text);
    });
    return card;
  }

  /** Reads or changes a choice of the user. @param {(storage: Storage) => unknown} use */
  function withStorage(use) {
    try {
      return use(localStorage);
    } catch (error) {
      console.warn("cannot use the storage of the browser:", error);
    }
  }

  /** Returns the language of the chat. Follows `chooseLanguage` of i18n/language.js, which old browsers cannot parse. */
  function chooseLanguage() {
    var offered = ["en"].concat(Object.keys(ADDRESSES));
    var setting = withStorage(function (storage) {
      return storage.getItem("language");
    });
    var wishes = [String(setting || "")].concat(navigator.languages || navigator.language);
    for (var index = 0; index < wishes.length; index++) {
      var wish = wishes[index].toLowerCase();
      var related = offered.filter(function (tag) {
        return tag.toLowerCase().split("-")[0] === wish.split("-")[0];
      });
      var exact = related.filter(function (tag) {
        return tag.toLowerCase() === wish;
      });
      if (related.length) return exact[0] || related[0];
    }
    return "en";
  }

  /** Loads the catalogue of the user's language, and goes on. After a failure, texts stay English. @param {() => void} next */
  function loadCatalogue(next) {
    var language = chooseLanguage();
    if (!ADDRESSES[language]) return next();
    var request = new XMLHttpRequest();
    request.open("GET", ADDRESSES[language]);
    request.onloadend = function () {
      if (request.status === 200) {
        catalogue = JSON.parse(request.responseText);
        document.documentElement.lang = language;
      }
      next();
    };
    request.send();
  }

  /** Returns a phrase without placeholders in the user's language. @param {string} phrase */
  function t(phrase) {
    return catalogue[phrase] || phrase;
  }

  function browserAdvice() {
    return t(
      "Update it, or use another one: Chrome or Edge 137, Firefox 130, Safari or iOS 17.5, Samsung Internet 30, or newer.",
    );
  }

  /** Starts the chat if the user agrees to use it without encryption. @param {string} title @param {string[]} texts */
  function offerUnencrypted(title, texts) {
    var isAccepted = withStorage(function (storage) {
      return storage.getItem(ACCEPTED);
    });
    if (isAccepted) return start();
    var warning = t(
      "Without encryption, the server can read what you write, and your encrypted chats do not work here.",
    );
    var card = showNotice(title, texts.concat(warning));
    add(card, "button", "button plain", t("Continue without encryption")).onclick = function () {
      withStorage(function (storage) {
        storage.setItem(ACCEPTED, "yes");
      });
      document.body.removeChild(/** @type {Node} */ (card.parentNode));
      start();
    };
  }

  function reportOldBrowser() {
    showNotice(t("This browser is too old"), [t("Rookery needs features that this browser lacks."), browserAdvice()]);
  }

  function reportInsecureAddress() {
    offerUnencrypted(t("This address is not secure"), [
      t(
        "The address begins with http://. There, browsers turn off encryption, photos, files, calls and notifications.",
      ),
      t(
        "Open Rookery with https://, or ask the server admin for such an address. On the server itself, http://localhost works, too.",
      ),
    ]);
  }

  function reportMissingCurves() {
    offerUnencrypted(t("This browser cannot encrypt"), [
      t("This browser is too old for the end-to-end encryption of Rookery."),
      browserAdvice(),
    ]);
  }

  /** Whether the app or a notice is on the page. The stored list of the first paint is inert. */
  function hasPage() {
    return !!document.querySelector(".app:not([inert]), .welcome-card");
  }

  /** @param {string} cause @param {string} name Class of the notice. */
  function showFailure(cause, name) {
    var card = showNotice(t("The page was not loaded completely."), [cause]);
    /** @type {Element} */ (card.parentNode).className += " " + name;
    add(card, "button", "button primary", t("Reload")).onclick = function () {
      location.reload();
    };
    return /** @type {HTMLElement} */ (card.parentNode);
  }

  /** Shows the cause of an error that comes before the first page. The notice goes if the app starts all the same. @param {string} cause */
  function reportFailedStart(cause) {
    if (hasPage()) return;
    loadCatalogue(function () {
      if (!hasPage()) showFailure(cause, "failed-start");
    });
  }

  /** Covers a page that lacks a style sheet. The notice cannot rely on one either. @param {HTMLLinkElement} link */
  function reportMissingStyles(link) {
    // The event about a failure can follow the look at the sheet.
    if (lacksStyles) return;
    lacksStyles = true;
    loadCatalogue(function () {
      showFailure(link.href, "").style.cssText =
        "position: fixed; inset: 0; z-index: 100; padding: 16px; background: Canvas";
    });
  }

  /** A sheet that is on its way has no entry of its time. @param {HTMLLinkElement} link */
  function hasFailed(link) {
    try {
      return link.sheet ? !link.sheet.cssRules.length : performance.getEntriesByName(link.href).length > 0;
      // eslint-disable-next-line no-unused-vars -- This syntax needs the name.
    } catch (ignored) {
      // Browsers hide the rules of a sheet that has not arrived.
      return true;
    }
  }

  function watchStart() {
    addEventListener(
      "error",
      function (event) {
        var target = event.target;
        if (event.message) reportFailedStart(event.message);
        else if (target instanceof HTMLScriptElement) reportFailedStart(target.src);
        else if (target instanceof HTMLLinkElement && target.rel === "stylesheet") reportMissingStyles(target);
      },
      true,
    );
    // This script runs after the first style sheets have arrived or failed.
    document.querySelectorAll("link").forEach(function (link) {
      if (link.rel === "stylesheet" && hasFailed(link)) reportMissingStyles(link);
    });
    addEventListener("unhandledrejection", function (event) {
      reportFailedStart(String(event.reason));
    });
  }

  if (!canRun()) return loadCatalogue(reportOldBrowser);
  watchStart();
  if (!window.isSecureContext) loadCatalogue(reportInsecureAddress);
  else
    tryCurves().then(start, function () {
      loadCatalogue(reportMissingCurves);
    });
})();
