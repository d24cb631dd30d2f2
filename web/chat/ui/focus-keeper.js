// Focus keeper: when the element with the focus leaves the page or is hidden, the nearest part around it takes the focus.
// Otherwise keyboards and screen readers would begin again at the top of the page.

/** Number of earlier places that are remembered. A menu and a question can lie between a row and its removal. */
const PLACES = 4;

export function keepFocus() {
  /** Elements that had the focus, each with its ancestors. The last one comes first. @type {HTMLElement[][]} */
  let places = [];
  let timer = 0;
  const check = () => {
    timer = 0;
    if (document.activeElement !== document.body && isUsable(document.activeElement)) return;
    const lost = places;
    places = [];
    // The user has clicked beside it.
    if (!lost.length || isUsable(lost[0][0])) return;
    for (const heir of [...lost.flat(), ...document.querySelectorAll("talk-view, talk-list, sign-in")]) {
      if (heir instanceof HTMLElement && isUsable(heir) && giveFocus(heir)) return;
    }
  };
  const checkSoon = () => {
    // The code that has removed the element can name a better heir.
    if (places.length) timer ||= window.setTimeout(check, 50);
  };
  document.addEventListener("focusin", (event) => {
    const path = event.composedPath().filter((node) => node instanceof HTMLElement);
    places = [path.slice(0, -2), ...places].slice(0, PLACES);
  });
  document.addEventListener("focusout", checkSoon);
  new MutationObserver(checkSoon).observe(document.body, {
    subtree: true,
    childList: true,
    attributeFilter: ["hidden", "disabled"],
  });
}

/** @param {Element | null | undefined} element */
const isUsable = (element) => !!element?.getClientRects().length && !element.matches(":disabled");

/** Returns whether an element has taken the focus. A text field would open the keyboard of a phone. @param {HTMLElement} element */
function giveFocus(element) {
  if (element.matches("input, textarea")) return false;
  const isPassive = element.tabIndex < 0 && !element.hasAttribute("tabindex");
  const reset = () => {
    element.removeAttribute("tabindex");
    delete element.dataset.heir;
  };
  if (isPassive) {
    element.tabIndex = -1;
    element.dataset.heir = "";
  }
  element.focus({ preventScroll: true });
  const hasFocus = document.activeElement === element;
  if (isPassive && hasFocus)
    element.addEventListener("blur", () => document.activeElement === element || reset(), { once: true });
  else if (isPassive) reset();
  return hasFocus;
}
