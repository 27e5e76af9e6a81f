import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isClassDeclaration, isVariableDeclaration, type Node } from 'typescript/unstable/ast'
import { API, SymbolFlags, type Checker, type Project, type Symbol } from 'typescript/unstable/sync'
import manifest from '../../package.json' with { type: 'json' }
import { ROOT } from './pages.ts'

/** A name that an entry point of the package exports. */
export interface PackageExport {
  readonly name: string
  /** The package that declares it, if that is not roost. */
  readonly library: string | undefined
  /** Its source and doc comment, without the implementation or private members. Empty for a library's export. */
  readonly declaration: string
}

const MODULES = Object.entries(manifest.exports).map(([path, { types }]) => ({
  specifier: join(manifest.name, path),
  file: join(ROOT, types.replace('dist/', '').replace('.d.ts', '.ts')),
}))

/** Returns the exports of each entry point, such as `roost-grid/client`, in alphabetical order. */
export function packageExports(): Map<string, PackageExport[]> {
  // The repository's own projects refer to each other through dist/, which may be stale.
  mkdirSync(join(ROOT, '.cache'), { recursive: true })
  const directory = mkdtempSync(join(ROOT, '.cache/exports-'))
  const config = join(directory, 'tsconfig.json')
  const files = MODULES.map(({ file }) => file)
  writeFileSync(config, JSON.stringify({ extends: join(ROOT, 'tsconfig.base.json'), files }))
  const api = new API({ cwd: ROOT })
  try {
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config)!
    return new Map(MODULES.map(({ specifier, file }) => [specifier, exportsOf(file, project)]))
  } finally {
    api.close()
    rmSync(directory, { recursive: true })
  }
}

function exportsOf(file: string, { checker, program }: Project): PackageExport[] {
  const module = checker.getSymbolAtLocation(program.getSourceFile(file)!)!
  return checker
    .getExportsOfModule(module)
    .map((exported) => describe(exported, checker))
    .toSorted((one, other) => one.name.localeCompare(other.name, 'en'))
}

function describe(exported: Symbol, checker: Checker): PackageExport {
  const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported
  const library = /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(symbol.declarations[0]!.path)?.[1]
  if (library) return { name: exported.name, library, declaration: '' }
  const parts = symbol.flags & SymbolFlags.ValueModule ? checker.getExportsOfModule(symbol) : [symbol]
  const nodes = parts.flatMap(({ declarations }) => declarations.map((handle) => handle.resolve()!))
  return { name: exported.name, library, declaration: nodes.map(declarationOf).join('\n') }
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
