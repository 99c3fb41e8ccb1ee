// Prints the path of the package, and its public API as lines that must stay true in later releases.

import { createRequire } from "node:module";

const ts = createRequire(process.env.TEST_TOOLS + "/")("typescript");
const installed = createRequire(process.env.KVORUM_TEST_NPM_PROJECT + "/");
const entries = new Map(["kvorum", "kvorum/browser"].map((name) => [name, installed.resolve(name).replace(/\.js$/, ".d.ts")]));
const program = ts.createProgram([...entries.values()], { module: ts.ModuleKind.NodeNext, lib: ["lib.es2022.d.ts"], types: [] });
const checker = program.getTypeChecker();

const print = (line) => process.stdout.write(line + "\n");
const isOwn = ({ declarations }) => declarations?.some((node) => node.getSourceFile().fileName.includes("/dist/"));

/** Prints the members, arguments and options of a type, down to a depth. */
function describe(name, type, depth) {
  if (type.isUnion()) return type.types.forEach((alternative) => describe(name, alternative, depth));
  if (!(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection))) return print(`${name} can be ${checker.typeToString(type)}`);
  print(`${name} can be an object`);
  if (depth === 0) return;
  for (const member of type.getProperties().filter((symbol) => isOwn(symbol) && !symbol.name.startsWith("#"))) {
    describe(`${name}.${checker.symbolToString(member)}`, checker.getTypeOfSymbol(member), depth - 1);
  }
  for (const { parameters } of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    const required = parameters.filter(({ valueDeclaration }) => !checker.isOptionalParameter(valueDeclaration)).length;
    for (let count = required; count <= parameters.length; count++) print(`${name} takes ${count} arguments`);
    parameters.forEach((parameter, index) => describe(`${name}(argument ${index + 1})`, checker.getTypeOfSymbol(parameter), depth - 1));
  }
}

print(entries.get("kvorum"));
for (const [entry, file] of entries) {
  for (const name of Object.keys(await import(installed.resolve(entry)))) print(`${entry} exports the value ${name}`);
  for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    if (symbol.flags & ts.SymbolFlags.Type) describe(`${entry}: ${exported.name}`, checker.getDeclaredTypeOfSymbol(symbol), 3);
    if (symbol.flags & ts.SymbolFlags.Value) describe(`${entry}: ${exported.name}`, checker.getTypeOfSymbol(symbol), 3);
  }
}
