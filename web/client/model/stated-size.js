// Stated size: the size that the sender of a file states for its content.
//
// An open page of 0.5.0 has its own `file.js`, so the modules that it loads late cannot import this from there.

/** Without `unpacked`, a packed file can be larger. @param {import("../rookery.js").MediaFile} file */
export const statedSize = ({ size, pack, unpacked = 0 }) => (pack ? Math.max(size, unpacked) : size);
