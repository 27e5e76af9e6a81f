import type { PackageExport } from './package-exports.ts'
import { withGeneratedPart } from './pages.ts'

/** Returns the text of docs/reference/exports.md, with an index of everything that the package exports. */
export function exportReference(modules: ReadonlyMap<string, readonly PackageExport[]>): string {
  const copies = Map.groupBy([...modules.values()].flat(), identityOf)
  // The plugin contract has over 100 types and two entry points, so shared exports are only named.
  const hasRow = (entry: PackageExport): boolean =>
    copies.get(identityOf(entry))!.length === 1 && summaryOf(entry) !== ''
  const sections = [...modules].flatMap(([specifier, entries]) => {
    const rows = entries.filter(hasRow).map((entry) => `| \`${entry.name}\` | ${summaryOf(entry)} |`)
    const others = entries.filter((entry) => !hasRow(entry)).map(({ name }) => `\`${name}\``)
    if (rows.length === 0) return [`## ${specifier}`, `It exports ${others.join(', ')}.`]
    const table = ['| Name | Summary |', '| --- | --- |', ...rows].join('\n')
    return [`## ${specifier}`, table, `It also exports ${others.join(', ')}.`]
  })
  return withGeneratedPart('reference/exports.md', sections.join('\n\n'))
}

/** Distinguishes two entry points' different exports of one name. */
function identityOf({ name, declaration }: PackageExport): string {
  return `${name} ${declaration}`
}

/** Returns the first sentence of an export's doc comment, if it has one. */
function summaryOf({ library, declaration }: PackageExport): string {
  if (library) return `Re-exported from \`${library}\`.`
  const comment = /^\/\*\*([^]*?)\*\//.exec(declaration)?.[1] ?? ''
  const prose = comment.replaceAll(/\s*\n\s*\*?\s*/g, ' ').trim()
  return prose.split(/(?<=\.) /)[0]!.replaceAll('|', '\\|')
}
