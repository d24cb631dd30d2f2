// Union growth: finds the new members of the unions that a program receives from a library.
//
// A program that handles each member of such a union stops compiling when one is added. The search starts at the exported
// functions and classes, and follows the types of two versions side by side. A union may grow if programs only pass it to the
// library, or if it is open: the released comment of its exported alias says "Later versions can add".

import ts from "typescript";

const OPEN = /Later\s+versions\s+can\s+add/;

/** @typedef {{ path: string, isReceived: boolean }} Place Position of a type, and whether its values go to the program. */

/**
 * Returns one line for each forbidden member, such as `StorageState: "blocked"`.
 *
 * @param {[released: string, present: string][]} modules Files with declarations. @param {ts.CompilerOptions} options
 */
export function findGrowth(modules, options) {
  const program = ts.createProgram(modules.flat(), options);
  const checker = program.getTypeChecker();
  const exportsOf = (/** @type {string} */ file) =>
    checker
      .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))
      .map((symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol));
  const exported = modules.flatMap(([released, present]) => pairByName(exportsOf(released), exportsOf(present)));
  const open = exported
    .filter(([symbol]) => symbol.flags & ts.SymbolFlags.TypeAlias)
    .filter(([symbol]) => OPEN.test(ts.displayPartsToString(symbol.getDocumentationComment(checker))))
    .map((pair) => pair.map((symbol) => membersOf(checker.getDeclaredTypeOfSymbol(symbol))));
  const comparison = new Comparison(program, open);
  for (const pair of exported.filter(([symbol]) => symbol.flags & ts.SymbolFlags.Value))
    comparison.compareSymbols(pair, { path: pair[0].name, isReceived: true });
  return [...comparison.growth].sort();
}

class Comparison {
  /** @type {Set<string>} */
  growth = new Set();
  #program;
  #checker;
  #open;
  /** Pairs of objects that are compared already, with their direction. @type {Set<string>} */
  #visited = new Set();

  /** @param {ts.Program} program @param {ts.Type[][][]} open Released and present members of each open union. */
  constructor(program, open) {
    this.#program = program;
    this.#checker = program.getTypeChecker();
    this.#open = open;
  }

  /** @param {ts.Symbol[]} pair @param {Place} place */
  compareSymbols(pair, place) {
    const [released, present] = pair.map((symbol) => this.#checker.getTypeOfSymbol(symbol));
    this.#compare(released, present, place);
  }

  /** A type that is no union counts as a union of one member. @param {ts.Type} released @param {ts.Type} present @param {Place} place */
  #compare(released, present, place) {
    if (released.flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.TypeParameter)) return;
    if (released.flags & ts.TypeFlags.IndexedAccess) return this.#compareLookups(released, present, place);
    const before = membersOf(released);
    const added = new Set(membersOf(present));
    for (const member of before.filter(isObject)) {
      const successor = this.#successorOf(member, [...added].filter(isObject));
      if (!successor) continue;
      added.delete(successor);
      this.#compareObjects(member, successor, place);
    }
    if (!place.isReceived) return;
    const allowed = this.#open.flatMap(([was, is]) => (was.every((member) => before.includes(member)) ? is : []));
    for (const member of added) {
      if (allowed.includes(member)) continue;
      if (!isObject(member) && this.#checker.isTypeAssignableTo(member, released)) continue;
      this.growth.add(`${released.aliasSymbol?.name ?? place.path}: ${this.#checker.typeToString(member)}`);
    }
  }

  /**
   * Returns the present form of an object in a union: the type of the same name, or else the most similar one with the same
   * tags, such as `ev: "message"`.
   *
   * @param {ts.Type} member @param {ts.Type[]} candidates
   */
  #successorOf(member, candidates) {
    const checker = this.#checker;
    const name = nameOf(member);
    const namesake = name && candidates.find((candidate) => nameOf(candidate) === name);
    if (namesake || candidates.length === 1) return namesake || candidates[0];
    const properties = member.getProperties();
    const fits = (/** @type {ts.Type} */ candidate) =>
      properties.every((property) => {
        const [type, other] = [checker.getTypeOfSymbol(property), candidate.getProperty(property.name)];
        return other && (!type.isLiteral() || type === checker.getTypeOfSymbol(other));
      });
    return candidates.filter(fits).sort((a, b) => a.getProperties().length - b.getProperties().length)[0];
  }

  /** @param {ts.Type} released @param {ts.Type} present @param {Place} place */
  #compareObjects(released, present, place) {
    const checker = this.#checker;
    const key = `${released.id} ${present.id} ${place.isReceived}`;
    if (released === present || this.#visited.has(key)) return;
    this.#visited.add(key);
    const [before, after] = [released, present].map((type) =>
      type.objectFlags & ts.ObjectFlags.Reference ? checker.getTypeArguments(type) : [],
    );
    const source = released.getSymbol()?.declarations?.[0]?.getSourceFile();
    const isBuiltIn = checker.isTupleType(released) || (source && this.#program.isSourceFileDefaultLibrary(source));
    if (isBuiltIn && before.length) {
      for (const [index, type] of before.entries()) if (after[index]) this.#compare(type, after[index], place);
      return;
    }
    const path = (!before.length && !released.aliasTypeArguments && nameOf(released)) || place.path;
    for (const pair of pairByName(released.getProperties(), present.getProperties()))
      this.compareSymbols(pair, { ...place, path: `${path}.${checker.symbolToString(pair[0])}` });
    for (const { keyType, type } of checker.getIndexInfosOfType(released)) {
      const other = checker.getIndexInfosOfType(present).find((info) => info.keyType === keyType);
      if (other) this.#compare(type, other.type, { ...place, path: `${path}[]` });
    }
    for (const kind of [ts.SignatureKind.Call, ts.SignatureKind.Construct])
      for (const signature of checker.getSignaturesOfType(released, kind))
        this.#compareCalls(signature, checker.getSignaturesOfType(present, kind), { ...place, path });
  }

  /** Compares a signature with the overload that accepts its calls. @param {ts.Signature} released @param {readonly ts.Signature[]} overloads @param {Place} place */
  #compareCalls(released, overloads, { path, isReceived }) {
    const checker = this.#checker;
    const accepts = (/** @type {ts.Signature} */ overload) =>
      released.parameters.every((_, index) => {
        const [before, after] = [released, overload].map((each) => each.getTypeParameterAtPosition(index));
        return membersOf(before).some(isObject) || checker.isTypeAssignableTo(before, after);
      });
    const present = overloads.find(accepts) ?? overloads[0];
    if (!present) return;
    for (const [index, parameter] of released.parameters.slice(0, present.parameters.length).entries()) {
      const place = { path: `${path}(${parameter.name})`, isReceived: !isReceived };
      this.compareSymbols([parameter, present.parameters[index]], place);
    }
    this.#compare(released.getReturnType(), present.getReturnType(), { path: `${path}()`, isReceived });
  }

  /** Compares a type such as `Ops[Op]["ok"]` for each released `Op`. @param {ts.Type} released @param {ts.Type} present @param {Place} place */
  #compareLookups(released, present, place) {
    const results = new Map(this.#resultsOf(present));
    for (const [keys, type] of this.#resultsOf(released))
      if (results.has(keys)) this.#compare(type, results.get(keys), { ...place, path: place.path + keys });
  }

  /** Returns the types that a lookup can give, each after its keys. @param {ts.Type} type @returns {[string, ts.Type][]} */
  #resultsOf(type) {
    if (!(type.flags & ts.TypeFlags.IndexedAccess)) return [["", type]];
    const { objectType, indexType } = type;
    return this.#resultsOf(objectType).flatMap(([keys, table]) =>
      table
        .getProperties()
        .filter(({ name }) => !indexType.isLiteral() || name === indexType.value)
        .map((property) => [`${keys}[${property.name}]`, this.#checker.getTypeOfSymbol(property)]),
    );
  }
}

/** @param {ts.Type} type */
const membersOf = (type) => (type.isUnion() ? type.types : [type]);

/** @param {ts.Type} type */
const isObject = (type) => !!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection));

/** Returns the name of an interface, a class or an alias. @param {ts.Type} type */
function nameOf({ aliasSymbol, symbol }) {
  return aliasSymbol?.name ?? (symbol?.flags & (ts.SymbolFlags.Interface | ts.SymbolFlags.Class) ? symbol.name : "");
}

/** @param {ts.Symbol[]} released @param {ts.Symbol[]} present */
const pairByName = (released, present) =>
  released.flatMap((symbol) => present.filter(({ name }) => name === symbol.name).map((other) => [symbol, other]));
