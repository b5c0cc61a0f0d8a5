/** The import graph between the files of a Rust crate, for the architecture tests. Parsed as text: macros are not expanded. */
import { readSource, sourceFiles } from './sources.ts';

/** A file of a crate, by its module path: `log::append` for `src/log/append.rs`, nothing for `src/lib.rs`. */
interface Module {
  readonly path: string;
  readonly file: string;
  /** Code without comments, texts and tests. */
  readonly code: string;
  /** Names that `use` brings into the module, each with the path that it has from the crate's root. */
  readonly names: ReadonlyMap<string, string>;
}

/** One file takes a name from another. */
export interface Reference {
  readonly from: string;
  readonly to: string;
  readonly name: string;
}

/** Without comments, texts and what only tests compile. */
function productCode(source: string): string {
  const bare = source
    .replace(/"(?:[^"\\]|\\[^])*"/g, '""')
    .replace(/\/\/.*$/gm, '')
    .replace(/\/\*[^]*?\*\//g, '');
  const tests = /^#\[cfg\(test\)\]\nmod \w+ \{/m.exec(bare);
  return tests === null ? bare : bare.slice(0, tests.index);
}

/** Every path of a `use` tree: `a::{b, c::{d as e}}` is a::b as b and a::c::d as e. */
function expandUse(tree: string, before = ''): readonly (readonly [name: string, path: string])[] {
  const text = tree.trim();
  const brace = text.indexOf('{');
  if (brace === -1) {
    const [path = '', alias] = text.split(/\s+as\s+/);
    const whole = before + path.trim();
    if (whole.endsWith('::self')) return [[alias ?? whole.split('::').at(-2) ?? '', whole.slice(0, -6)]];
    return [[alias?.trim() ?? whole.split('::').at(-1) ?? '', whole]];
  }
  const inner = text.slice(brace + 1, text.lastIndexOf('}'));
  const parts: string[] = [];
  let [depth, part] = [0, ''];
  for (const character of inner) {
    if (character === '{') depth += 1;
    if (character === '}') depth -= 1;
    if (character === ',' && depth === 0) {
      parts.push(part);
      part = '';
    } else part += character;
  }
  return [...parts, part].filter((each) => each.trim() !== '').flatMap((each) => expandUse(each, before + text.slice(0, brace).trim()));
}

/** A path as it is written in a module, from the crate's root; undefined where it leads out of the crate. */
function fromRoot(path: string, module: string, isModule: (path: string) => boolean): string | undefined {
  const steps = path.split('::');
  if (steps[0] === 'crate') return steps.slice(1).join('::');
  if (steps[0] !== 'self' && steps[0] !== 'super') {
    const child = [module, steps[0]].filter((step) => step !== '').join('::');
    return isModule(child) ? [module, ...steps].filter((step) => step !== '').join('::') : undefined;
  }
  const at = module === '' ? [] : module.split('::');
  while (steps[0] === 'super' || steps[0] === 'self') if (steps.shift() === 'super') at.pop();
  return [...at, ...steps].join('::');
}

/** The modules of a crate that products compile. */
export function modulesOf(crate: string): readonly Module[] {
  const source = `native/${crate}/src/`;
  const files = sourceFiles(new RegExp(`^${source}.*\\.rs$`)).filter(
    (file) => !/(?:^|\/)(?:tests|\w+_tests)(?:\.rs|\/)/.test(file.slice(source.length)),
  );
  const moduleOf = (file: string): string => file.slice(source.length, -3).replace(/^lib$/, '').replaceAll('/', '::');
  const known = new Set(files.map(moduleOf));
  return files.map((file) => {
    const path = moduleOf(file);
    const code = productCode(readSource(file));
    const names = new Map<string, string>();
    for (const [, tree = ''] of code.matchAll(/^\s*(?:pub(?:\([^)]*\))?\s+)?use\s+([^;]+);/gm)) {
      for (const [name, written] of expandUse(tree.replace(/\s+/g, ' ').replace(/ ?(::|[{}]) ?/g, '$1'))) {
        const whole = fromRoot(written, path, (each) => known.has(each));
        if (whole !== undefined) names.set(name, whole);
      }
    }
    return { path, file, code, names };
  });
}

/** Where a name is defined that others hand on by `use`: its module, and what it is called there. */
function definition(path: string, modules: ReadonlyMap<string, Module>, depth = 0): readonly [Module, string] | undefined {
  const steps = path.split('::');
  for (let length = steps.length; length >= 0; length -= 1) {
    const module = modules.get(steps.slice(0, length).join('::'));
    if (module === undefined) continue;
    const name = steps[length] ?? '';
    const handedOn = module.names.get(name);
    if (handedOn === undefined || handedOn === path || depth > 8) return [module, name];
    return definition([handedOn, ...steps.slice(length + 1)].join('::'), modules, depth + 1);
  }
  return undefined;
}

/** All references between files of a crate. */
export function referencesOf(crate: string): readonly Reference[] {
  const all = modulesOf(crate);
  const modules = new Map(all.map((module) => [module.path, module]));
  return all.flatMap((module) => {
    const inline = [...module.code.matchAll(/\b(?:crate|self|super)(?:::\w+)+/g)].map(([path]) =>
      fromRoot(path, module.path, (each) => modules.has(each)),
    );
    // What a module only hands on is no use of its own; those who take it from there refer to where it is defined.
    const isFace = module.path === '' || [...modules.keys()].some((path) => path.startsWith(`${module.path}::`));
    const handedOn = new Set(
      isFace
        ? [...module.code.matchAll(/pub(?:\([^)]*\))?\s+use\s+([^;]+);/g)].flatMap(([, tree = '']) =>
            expandUse(tree.replace(/\s+/g, ' ').replace(/ ?(::|[{}]) ?/g, '$1')).map(([name]) => name),
          )
        : [],
    );
    const used = [...module.names].filter(([name]) => !handedOn.has(name)).map(([, path]) => path);
    const targets = [...used, ...inline.filter((path) => path !== undefined)].flatMap((path) => {
      const found = definition(path, modules);
      return found === undefined || found[0] === module ? [] : [{ from: module.file, to: found[0].file, name: found[1] }];
    });
    return [...new Map(targets.map((target) => [`${target.to} ${target.name}`, target])).values()];
  });
}

/** Types whose own methods stand in another file than the type: where, and where it is defined. */
export function methodsElsewhere(crate: string): readonly Reference[] {
  const all = modulesOf(crate);
  const modules = new Map(all.map((module) => [module.path, module]));
  return all.flatMap((module) =>
    [...module.code.matchAll(/^impl(?:<[^{]*?>)? (?:[\w:]+::)?(\w+)[^{]*\{/gm)].flatMap(([head, name = '']) => {
      const path = module.names.get(name);
      const found = / for /.test(head) || path === undefined ? undefined : definition(path, modules);
      return found === undefined || found[0] === module ? [] : [{ from: module.file, to: found[0].file, name }];
    }),
  );
}
