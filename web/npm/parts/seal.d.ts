// Types of `seal.js`, the bundle of `e2ee/`. `npm pack` writes it into this folder.

export * from "../../e2ee/seal.js";
