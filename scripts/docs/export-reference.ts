import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isClassDeclaration, isVariableDeclaration, type Node } from 'typescript/unstable/ast'
import { API, SymbolFlags, type Checker, type Project, type Symbol } from 'typescript/unstable/sync'
import manifest from '../../package.json' with { type: 'json' }
import { ROOT, withGeneratedPart } from './pages.ts'

const MODULES = Object.entries(manifest.exports).map(([path, { types }]) => ({
  specifier: join(manifest.name, path),
  file: join(ROOT, types.replace('dist/', '').replace('.d.ts', '.ts')),
}))

/** Returns the text of docs/reference/exports.md, with the declaration of everything that the package exports. */
export function exportReference(): string {
  // The repository's own projects refer to each other through dist/, which may be stale.
  mkdirSync(join(ROOT, '.cache'), { recursive: true })
  const directory = mkdtempSync(join(ROOT, '.cache/exports-'))
  const config = join(directory, 'tsconfig.json')
  const files = MODULES.map(({ file }) => file)
  writeFileSync(config, JSON.stringify({ extends: join(ROOT, 'tsconfig.base.json'), files }))
  const api = new API({ cwd: ROOT })
  try {
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config)!
    return withGeneratedPart('reference/exports.md', [...blocksOf(project)].join('\n\n'))
  } finally {
    api.close()
    rmSync(directory, { recursive: true })
  }
}

/** Yields a section for each module. A name that several modules export is described in the first. */
function* blocksOf({ checker, program }: Project): Generator<string> {
  const homes = new Map<string, string>()
  for (const { specifier, file } of MODULES) {
    const module = checker.getSymbolAtLocation(program.getSourceFile(file)!)!
    const entries = checker.getExportsOfModule(module).map((exported) => {
      const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
      return { name: exported.name, symbol, key: `${exported.name} ${symbol.id}` }
    })
    entries.sort((one, other) => one.name.localeCompare(other.name, 'en'))
    const byHome = Map.groupBy(entries, ({ key }) => homes.get(key))
    yield `## ${specifier}`
    for (const [home, repeated] of byHome)
      if (home) yield `As in \`${home}\`: ${repeated.map(({ name }) => `\`${name}\``).join(', ')}.`
    for (const { name, symbol, key } of byHome.get(undefined) ?? []) {
      homes.set(key, specifier)
      yield `### ${name}`
      yield describe(name, symbol, checker)
    }
  }
}

function describe(name: string, symbol: Symbol, checker: Checker): string {
  const library = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(symbol.declarations[0]!.path)?.[1]
  if (library) return `Re-exported from \`${library}\`.`
  const isNamespace = (symbol.flags & SymbolFlags.ValueModule) !== 0
  if (!isNamespace && name !== symbol.name) return `Another name for \`${symbol.name}\`.`
  const parts = isNamespace ? checker.getExportsOfModule(symbol) : [symbol]
  const nodes = parts.flatMap(({ declarations }) => declarations.map((handle) => handle.resolve()!))
  return ['```ts', ...nodes.map(declarationOf), '```'].join('\n')
}

/** Returns a declaration's source and doc comment, without its implementation or private members. */
function declarationOf(node: Node): string {
  const source = node.getSourceFile()
  const statement = isVariableDeclaration(node) ? node.parent.parent : node
  const start = statement.jsDoc?.at(-1)?.getStart() ?? statement.getStart()
  const textUpTo = (end: number): string => source.text.slice(start, end).replace(/^export /m, '')
  if (isClassDeclaration(node)) {
    const members = node.members.filter((member) => !/^(\w+ )*\*?#/.test(member.getText()))
    return [textUpTo(node.members.pos), ...members.map((member) => `  ${declarationOf(member)}`), '}'].join('\n')
  }
  const { body, type, initializer } = node as { body?: Node; type?: Node; initializer?: Node }
  return textUpTo(initializer && type ? type.end : (body?.pos ?? node.end))
}
