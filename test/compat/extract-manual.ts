// Writes the extract that manual.test.ts and manual.system.test.ts check.
// Usage: node test/compat/extract-manual.ts CHECKOUT
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseSteps } from '../../scripts/docs/tutorial.ts'
import { exportNames, generatedNames, MANUAL_FILE, sectionsOf, type Manual } from './manual.ts'

const cwd = process.argv[2]!
const read = (path: string): string => readFileSync(join(cwd, path), 'utf8')
const reference = (name: string): string => read(`docs/reference/${name}.md`)

const BLOCK = /^ *```(\w+)\n([^]*?)^ *```/gm
const LANGUAGES = ['cedar', 'cpp', 'java', 'js', 'python', 'sql', 'ts', 'yaml']
const SHELL_TOKEN =
  /\d?[<>]+&? *[^\s|;&)]*|#.*|[|;&()\n]|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\$\([^)]*\)|[^\s'"|;&()<>])+/g

const commands: string[] = []
const mentions: string[] = []
const files: Record<string, string> = {}

for (const page of globSync(['README.md', '{docs,examples}/**/*.md', 'clients/*/README.md'], { cwd }).sort()) {
  if (page.endsWith('/exports.md')) continue
  const text = read(page)
  const counts = new Map<string, number>()
  for (const [block, language = '', code = ''] of text.matchAll(BLOCK)) {
    if (language === 'sh') commands.push(...commandsIn(code))
    if (language === 'console') commands.push(...parseSteps(block).flatMap(({ command }) => commandsIn(command)))
    if (page.endsWith('/cli.md')) commands.push(...commandsIn(/^Examples:\n((?: .*\n)+)/m.exec(code)?.[1] ?? ''))
    if (!LANGUAGES.includes(language)) continue
    counts.set(language, (counts.get(language) ?? 0) + 1)
    files[`${page.replace(/^docs\/|\.md$/g, '')}-${counts.get(language)}.${language}`] = filledIn(code)
  }
  for (const span of spansIn(text.replace(BLOCK, '')))
    if (/^roost (?!tally|slurm COMMAND)[^[]*$/.test(span)) mentions.push(...commandsIn(span.replaceAll('\\|', '|')))
}
for (const path of globSync('examples/**', { cwd }).sort()) {
  if (!statSync(join(cwd, path)).isFile()) continue
  if (/\.(sh|sbatch)$/.test(path)) commands.push(...commandsIn(read(path)))
  // The rest is for other programs, and uses only the names and command lines that are checked anyway.
  if (!/^examples\/(archive|deploy|prometheus|workflows)\/|\.md$/.test(path)) files[path] = read(path)
}

const names = [
  ...generatedNames(reference('cli'), reference('errors')),
  ...sectionsOf(reference('exports'), /^## (.*)/m).flatMap(([specifier, text]) => [
    ...(text.match(/(?<=^As in .*[:,] `)\w+/gm) ?? []).map((name) => `export ${specifier} ${name}`),
    ...sectionsOf(text, /^### (.*)/m).flatMap(([name, declaration]) => exportNames(specifier, name, declaration)),
  ]),
  // The example configuration has the keys of sensors.
  ...column('configuration', /^Key$/).flatMap((key) => (key.startsWith('sensors.') ? [] : [`setting ${key}`])),
  ...column('expressions', /attribute$/).map((name) => `attribute ${name}`),
  ...column('api', /^Routes?$/).flatMap((route) =>
    route.includes('/') && route !== '/api/PATH' ? [`route ${route}`] : [],
  ),
  ...column('job-file', /^Field$/).map((field) => `field ${field}`),
  ...column('metrics', /^(Metric|`roost_.*)$/).map((name) => `metric ${name}`),
  ...sectionsOf(reference('sql'), /^## (.*)/m).flatMap(([table, text]) =>
    /^[a-z_]+$/.test(table) ? text.match(/(?<=^\| `)\w+/gm)!.map((name) => `column ${table}.${name}`) : [],
  ),
  ...['api', 'configuration', 'job-file'].flatMap((page) =>
    reference(page)
      .match(/\bROOST_[A-Z_]*[A-Z]\b/g)!
      .map((name) => `variable ${name}`),
  ),
]

const manual: Manual = {
  commands: [...new Set(commands)].sort(),
  mentions: [...new Set(mentions)].filter((line) => !commands.includes(line)).sort(),
  tutorial: parseSteps(read('docs/getting-started.md')).map(({ command }) => command),
  files,
  names: [...new Set(names)].sort(),
}
writeFileSync(MANUAL_FILE, `${JSON.stringify(manual, undefined, 1)}\n`)

/** Returns the arguments of each call of `roost` in a script, without expanding them. */
function commandsIn(script: string): string[] {
  const calls: string[][] = [[]]
  for (const token of script.replaceAll('\\\n', ' ').match(SHELL_TOKEN) ?? []) {
    if (/^[|;&()\n]$/.test(token)) calls.push([])
    else if (!/^(\d?[<>]|#)/.test(token)) calls.at(-1)!.push(token.replace(/'([^']*)'|"((?:\\.|[^"\\])*)"/g, '$1$2'))
  }
  const nested = [...script.matchAll(/\$\((roost [^)]*)\)/g)].flatMap(([, inner]) => commandsIn(inner!))
  const direct = calls
    .map((words) => words.slice(words.findIndex((word) => !/^(\w+=.*|\$|sudo|exec|if|do|then)$/.test(word))))
    .filter(([program]) => program === 'roost')
  return [...direct.map((words) => JSON.stringify(words.slice(1))), ...nested]
}

/** Replaces a shortened hash, and drops a package that does not exist. */
function filledIn(code: string): string {
  return code.replace(/(?<=sha256: )[^ ,}\n]+/, 'a'.repeat(64)).replace(/^ *roost-plugin-tally:.*\n/m, '')
}

function spansIn(text: string): string[] {
  return [...text.matchAll(/`([^`\n]+)`/g)].map(([, span]) => span!)
}

/** Returns the code spans in the first column of the tables whose first header matches. */
function column(page: string, header: RegExp): string[] {
  return (reference(page).match(/(^\|.*\n)+/gm) ?? []).flatMap((table) => {
    const [title, ...cells] = table.match(/(?<=^\| ).*?(?= \|)/gm) ?? []
    return header.test(title ?? '') ? spansIn(cells.join('\n')) : []
  })
}
