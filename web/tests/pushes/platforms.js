// Platforms: the push services and the trays of Google, Apple and Mozilla, by their documented rules.
//
// | rule                                                                  | source |
// |-----------------------------------------------------------------------|--------|
// | Google drops all stored pushes at 100, and keeps no order             | firebase.google.com/docs/cloud-messaging/customize-messages/collapsible-message-types |
// | Chrome shows a note of its own if a push leaves no notification       | `userVisibleOnly` in w3.org/TR/push-api |
// | Apple stores a limited number of pushes, the newest of each topic     | developer.apple.com/documentation/usernotifications/sending-web-push-notifications-in-web-apps-and-browsers |
// | Safari ends a subscription whose pushes show nothing                  | the same page |
// | WebKit replaces nothing by tag (webkit.org/b/258922), iOS ignores `silent` | `api.Notification` in @mdn/browser-compat-data |
// | WebKit ignores `close()` in a notification's first 30 seconds         | github.com/WebKit/WebKit/pull/65495 |
// | Mozilla keeps the newest push of each topic                           | RFC 8030, section 5.4 |
// | Mozilla resets a browser with more than 150 stored pushes             | `msg_limit` in github.com/mozilla-services/autopush-rs |
// | Firefox has a quota for the pushes that leave no notification         | `dom/push/PushRecord.sys.mjs` in Firefox |
//
// Apple names no number, so the mock keeps only two pushes.

export const PLATFORMS = {
  google: {
    userAgent: "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/150.0.0.0 Mobile",
    store: (stored, push) => (stored.length === 99 ? [] : [...stored, push]),
    isOrdered: false,
    replaces: true,
  },
  apple: {
    userAgent: "Mozilla/5.0 (iPhone; CPU iPhone OS 18_7 like Mac OS X) AppleWebKit/605.1.15 Version/26.6 Safari/604.1",
    store: (stored, push) => withNewestOfTopic(stored, push).slice(-2),
    isOrdered: false,
    replaces: false,
    closableAfter: 30_000,
    ignoresSilent: true,
    /** The worker ends with its push, and each push must show a notification of its own. */
    endsWorker: true,
  },
  mozilla: {
    userAgent: "Mozilla/5.0 (X11; Linux x86_64; rv:150.0) Gecko/20100101 Firefox/150.0",
    store: (stored, push) => (stored.length > 150 ? [] : withNewestOfTopic(stored, push)),
    isOrdered: true,
    replaces: true,
    /** The browser hands over its stored pushes without waiting for the worker. */
    isConcurrent: true,
  },
};

const withNewestOfTopic = (stored, push) => [...stored.filter(({ conv }) => conv !== push.conv), push];

/** Stores the pushes of one device until it takes them. */
export class PushService {
  #stored = [];

  /** `below` returns a seeded number. */
  constructor(platform, below) {
    Object.assign(this, { platform, below });
  }

  send(push) {
    this.#stored = this.platform.store(this.#stored, push);
  }

  /** Removes and returns the stored pushes, in the order of their delivery. */
  take() {
    const stored = this.#stored.splice(0);
    if (this.platform.isOrdered) return stored;
    return Array.from({ length: stored.length }, () => stored.splice(this.below(stored.length), 1)[0]);
  }
}

/** Notifications of one device. */
export class Tray {
  /** Visible notifications, oldest first. */
  visible = [];
  /** Number of notifications so far. */
  count = 0;

  /** `shown` hears of each notification, and whether it has replaced one. */
  constructor(platform, clock, shown) {
    Object.assign(this, { platform, clock, shown });
  }

  /** Returns the methods of `ServiceWorkerRegistration` for a tab or a worker. */
  registrationFor(scope) {
    return {
      showNotification: async (title, options) => scope.work(this.#show(title, options)),
      getNotifications: ({ tag } = {}) => {
        const found = this.visible.filter((each) => !tag || each.tag === tag);
        return scope.work(found.map((each) => ({ ...structuredClone(each), close: () => this.#close(each) })));
      },
    };
  }

  #show(title, options) {
    const notification = { ...structuredClone(options), title, createdAt: this.clock.now() };
    const replaced = this.platform.replaces && this.visible.find(({ tag }) => tag === options.tag);
    this.visible = [...this.visible.filter((each) => each !== replaced), notification];
    this.count++;
    this.shown(notification, !!replaced);
  }

  #close(notification) {
    if (this.isClosable(notification)) this.dismiss(notification);
  }

  isClosable({ createdAt }) {
    return this.clock.now() - createdAt >= (this.platform.closableAfter ?? 0);
  }

  /** The user swipes a notification away. */
  dismiss(notification) {
    this.visible = this.visible.filter((each) => each !== notification);
  }
}
