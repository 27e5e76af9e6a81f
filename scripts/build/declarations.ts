// Collects the type declarations that a module's exports need, so that a small package need not ship those of the whole
// source. Declarations refer to each other by name, which must therefore be unique among the given files.
import { readFileSync } from 'node:fs'
import { isolatedDeclarationSync } from 'rolldown/experimental'
import { parseAst } from 'rolldown/parseAst'

export interface Declaration {
  readonly name: string
  /** The text without `export`, and the doc comment above it. */
  readonly text: string
  readonly comment: string
}

export interface Declarations {
  /** The import statements for the types of other packages. */
  readonly imports: string[]
  readonly declarations: Declaration[]
}

/** Returns the declarations of `names` and of all that they refer to. `replaced` overrides the text of some. */
export function collectDeclarations(
  files: readonly string[],
  names: readonly string[],
  replaced: Readonly<Record<string, string>>,
): Declarations {
  const known = new Map<string, Declaration>()
  const packages = new Map<string, string>()
  for (const file of files) readDeclarations(file, known, packages)
  for (const [name, text] of Object.entries(replaced)) known.set(name, { name, text, comment: '' })
  const needed = new Set(names)
  const imported = new Set<string>()
  for (const name of needed) {
    if (!known.has(name)) throw new Error(`${name} is not declared in ${files.join(', ')}`)
    const code = known.get(name)!.text.replaceAll(/\/\*[^]*?\*\/|"[^"]*"|'[^']*'/g, '')
    for (const [word] of code.matchAll(/\b[A-Z]\w*/g))
      if (packages.has(word)) imported.add(word)
      else if (known.has(word)) needed.add(word)
  }
  const byPackage = Map.groupBy([...imported].sort(), (name) => packages.get(name))
  return {
    imports: Array.from(byPackage, ([from, types]) => `import type { ${types.join(', ')} } from '${from}'`),
    declarations: [...needed].map((name) => known.get(name)!),
  }
}

function readDeclarations(file: string, known: Map<string, Declaration>, packages: Map<string, string>): void {
  const { code, errors } = isolatedDeclarationSync(file, readFileSync(file, 'utf8'))
  if (errors.length > 0) throw new Error(`cannot declare the types of ${file}: ${errors[0]!.message}`)
  let endOfLast = 0
  for (const statement of parseAst(code, { lang: 'dts' }).body) {
    const comment = code.slice(endOfLast, statement.start).trim()
    endOfLast = statement.end
    if (statement.type === 'ImportDeclaration' && !statement.source.value.startsWith('.'))
      for (const { local } of statement.specifiers) packages.set(local.name, statement.source.value)
    const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement
    if (!node || !('id' in node) || node.id?.type !== 'Identifier') continue
    const { name } = node.id
    // The first file wins, so list the package's own files first.
    if (!known.has(name))
      known.set(name, {
        name,
        comment,
        text: code
          .slice(node.start, node.end)
          .replaceAll('\t', '  ')
          .replaceAll(/^( *)\*/gm, '$1 *'),
      })
  }
}
