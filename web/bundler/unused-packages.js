// Unused packages: ts-mls loads these only for other ciphersuites, so no bundle has them.

export const UNUSED_PACKAGES = ["ciphers", "curves", "hashes", "post-quantum"].map((name) => `@noble/${name}/*`);
