// Browser storage: copies IndexedDB and localStorage of a profile to JSON, and back.

/** Returns all stored data of a page's origin. Fails for a value that JSON cannot hold. @param {import("playwright-core").Page} page */
export const readStorage = (page) =>
  page.evaluate(async () => {
    const result = (request) =>
      new Promise((resolve, reject) => Object.assign(request, { onsuccess: resolve, onerror: reject })).then(
        () => request.result,
      );
    const base64 = (bytes) => btoa(String.fromCharCode(...bytes));
    const encode = async (value) => {
      if (value === undefined) return { $undefined: true };
      if (value === null || typeof value !== "object") return value;
      if (Array.isArray(value)) return Promise.all(value.map(encode));
      if (value instanceof Uint8Array) return { $bytes: base64(value) };
      if (value instanceof Blob) return { $blob: base64(new Uint8Array(await value.arrayBuffer())), type: value.type };
      if (value.constructor !== Object) throw new Error(`cannot record a ${value.constructor.name}`);
      return Object.fromEntries(await encode(Object.entries(value)));
    };
    const databases = {};
    for (const { name } of await indexedDB.databases()) {
      const db = await result(indexedDB.open(name));
      if (db.version !== 1 || [...db.objectStoreNames].join() !== "rows") throw new Error(`${name} has another form`);
      const store = db.transaction("rows").objectStore("rows");
      const [keys, rows] = await Promise.all([result(store.getAllKeys()), result(store.getAll())]);
      databases[name] = await encode(keys.map((key, index) => [key, rows[index]]));
      db.close();
    }
    return { local: { ...localStorage }, databases };
  });

/** Stores a result of `readStorage` in a page's origin. @param {import("playwright-core").Page} page */
export const writeStorage = (page, storage) =>
  page.evaluate(async ({ local, databases }) => {
    const bytes = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
    const decode = (value) => {
      if (value === null || typeof value !== "object") return value;
      if (Array.isArray(value)) return value.map(decode);
      if ("$undefined" in value) return undefined;
      if ("$bytes" in value) return bytes(value.$bytes);
      if ("$blob" in value) return new Blob([bytes(value.$blob)], { type: value.type });
      return Object.fromEntries(decode(Object.entries(value)));
    };
    Object.assign(localStorage, local);
    for (const [name, rows] of Object.entries(databases)) {
      const request = indexedDB.open(name, 1);
      request.onupgradeneeded = () => {
        const store = request.result.createObjectStore("rows");
        for (const [key, row] of decode(rows)) store.put(row, key);
      };
      await new Promise((resolve, reject) => Object.assign(request, { onsuccess: resolve, onerror: reject }));
      request.result.close();
    }
  }, storage);
