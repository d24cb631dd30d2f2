// Block of code: the place where its content begins. Pure rules, without elements.

/** Common language tags of Markdown. Any other first line can be the author's text, and stays. */
const LANGUAGES = new Set(
  `asm bash bat c c# c++ clojure cmake cmd console cpp cs csharp css csv dart diff dockerfile elixir erlang fish go golang gradle
  graphql groovy haskell hcl html http ini java javascript js json json5 jsonc jsx julia kotlin kt latex lisp log lua makefile
  markdown matlab md mermaid nginx nix objc ocaml patch perl php plaintext powershell proto protobuf ps1 py python python3 r rb ruby
  rs rust sass scala scss sh shell sql svelte swift terraform tex text toml ts tsx txt typescript vim vue xml yaml yml zig zsh`.split(
    /\s+/,
  ),
);
const FIRST_WORD = /^[ \t]*([\w#+]+)[ \t]*\r?\n/;

/** Returns the length of the language tag and the empty lines with which a block begins. @param {string} block Text between the fences. */
export function lengthOfHead(block) {
  const [line = "", word = ""] = FIRST_WORD.exec(block) ?? [];
  // The only word of a block is its content.
  const isTag = LANGUAGES.has(word.toLowerCase()) && /\S/.test(block.slice(line.length));
  const start = isTag ? line.length : 0;
  return block.lastIndexOf("\n", start + block.slice(start).search(/\S/)) + 1;
}
