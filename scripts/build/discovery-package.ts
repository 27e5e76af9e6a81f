// Builds the npm package roost-discovery: the file that roost-grid exports as `roost-grid/discovery`, with its own types,
// manual and example.
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import type { OutputChunk } from 'rolldown'
import { pack } from 'tar-stream'
import { ERROR_CODES } from '../../overlay/error/index.ts'
import manifest from '../../package.json' with { type: 'json' }
import { collectDeclarations, type Declarations } from './declarations.ts'
import { collectLicences } from './licences.ts'
import { buildIfStale, hashFiles } from './stamp.ts'

const NAME = 'roost-discovery'
export const DISCOVERY_PACKAGE = `dist/packages/${NAME}-${manifest.version}.tgz`
export const DISCOVERY_ENTRY = 'node/net/library/index.ts'
export const DISCOVERY_BUNDLE = 'dist/discovery.js'
const LICENCES = 'dist/.stamps/discovery-licences'

/** The packages that the bundle and its types import. libp2p 3 depends on all of them, so they add nothing to an install. */
const DEPENDENCIES: Readonly<Record<string, string>> = {
  '@libp2p/interface': '^3.0.0',
  '@libp2p/peer-id': '^6.0.0',
  '@multiformats/multiaddr': '^13.0.0',
  '@noble/curves': '^2.0.0',
  '@noble/hashes': '^2.0.0',
  'interface-datastore': '^8.3.2 || ^9.0.0 || ^10.0.0',
}

/** The files that declare the exports and the types that those refer to. */
const TYPE_SOURCES = [
  'node/net/library/service.ts',
  'node/net/library/query.ts',
  'node/net/library/types.ts',
  'overlay/attributes/attributes.ts',
  'overlay/discovery/nodes.ts',
  'overlay/error/roost-error.ts',
]

const README = 'docs/reference/discovery.md'
const EXPRESSIONS = 'docs/reference/expressions.md'
const EXAMPLE = 'examples/discovery'

/** Records the licences of the bundle's inlined packages. Throws if it imports anything that a browser would lack. */
export function noteDiscoveryBundle(chunk: OutputChunk): void {
  // `chunk.imports` also lists the imports of the code that was dropped.
  const imported = chunk.code.match(/(?<=^import (?:.+ from )?"|\bimport\(")[^"]+/gm) ?? []
  const missing = imported.filter((id) => !Object.keys(DEPENDENCIES).some((name) => `${id}/`.startsWith(`${name}/`)))
  if (missing.length > 0)
    throw new Error(`${DISCOVERY_BUNDLE} must run in browsers with libp2p alone, but imports ${missing.join(', ')}`)
  mkdirSync(dirname(LICENCES), { recursive: true })
  writeFileSync(LICENCES, collectLicences([chunk]))
}

export async function buildDiscoveryPackage(): Promise<void> {
  const sources = [DISCOVERY_BUNDLE, LICENCES, DISCOVERY_ENTRY, ...TYPE_SOURCES, README, EXPRESSIONS, EXAMPLE]
  const key = hashFiles([...sources, 'package.json', 'scripts/build'])
  await buildIfStale('dist/.stamps/discovery-package', key, async () => {
    const archive = pack()
    // Fixed times make the archive reproducible.
    for (const [name, text] of Object.entries(packageFiles()))
      archive.entry({ name: `package/${name}`, mode: 0o644, mtime: new Date(0) }, text)
    archive.finalize()
    mkdirSync(dirname(DISCOVERY_PACKAGE), { recursive: true })
    writeFileSync(DISCOVERY_PACKAGE, gzipSync(await buffer(archive)))
    return [DISCOVERY_PACKAGE]
  })
}

function packageFiles(): Record<string, string> {
  const exported = exportedNames()
  const codes = Object.keys(ERROR_CODES).map((code) => `'${code}'`)
  const types = collectDeclarations(TYPE_SOURCES, exported, { ErrorCode: `type ErrorCode = ${codes.join(' | ')};` })
  const example = globSync(`${EXAMPLE}/*.{html,js,json}`).sort()
  return {
    'package.json': `${JSON.stringify(packageManifest(), undefined, 2)}\n`,
    'index.js': read(DISCOVERY_BUNDLE),
    'index.d.ts': declarationFile(types, exported),
    'README.md': `${standalone(read(README), `# ${NAME}`)}\nThe [API reference](API.md) lists every type.\n`,
    'API.md': apiReference(types),
    'EXPRESSIONS.md': standalone(withoutDaemon(read(EXPRESSIONS)), '# Expressions'),
    LICENSE: read('LICENSE'),
    'THIRD-PARTY-LICENSES': read(LICENCES),
    ...Object.fromEntries(example.map((file) => [`example/${basename(file)}`, read(file)])),
  }
}

function packageManifest(): object {
  return {
    name: NAME,
    version: manifest.version,
    description: 'A js-libp2p service that finds peers by their attributes, in Node.js and in browsers.',
    keywords: ['libp2p', 'discovery', 'gossip', 'p2p'],
    license: manifest.license,
    type: 'module',
    types: './index.d.ts',
    exports: { '.': { types: './index.d.ts', default: './index.js' }, './package.json': './package.json' },
    sideEffects: false,
    engines: { node: '>=22' },
    dependencies: DEPENDENCIES,
    peerDependencies: { libp2p: '^3.0.0' },
  }
}

function exportedNames(): string[] {
  const lists = [...read(DISCOVERY_ENTRY).matchAll(/\{([^}]+)\}/g)].map(([, list]) => list!)
  return lists.flatMap((list) => list.replaceAll('type ', '').match(/\w+/g)!)
}

function declarationFile({ imports, declarations }: Declarations, exported: readonly string[]): string {
  const statements = declarations.map(({ name, comment, text }) =>
    `${comment}\n${exported.includes(name) ? 'export ' : ''}${text}`.trim(),
  )
  // Without an export list, a declaration file exports everything.
  return `${[imports.join('\n'), ...statements, 'export {}'].join('\n\n')}\n`
}

function apiReference({ imports, declarations }: Declarations): string {
  const code = (text: string): string => `\`\`\`ts\n${text}\n\`\`\``
  const sections = declarations.flatMap(({ name, comment, text }) => {
    const prose = comment.replaceAll(/^\/\*\* ?| ?\*\/$|^ ?\*(?!\/) ?/gm, '').trim()
    return [`## ${name}`, prose, code(text.replace(/^declare /, ''))].filter(Boolean)
  })
  const introduction = `The types of \`${NAME}\`, generated from its source. They use these from libp2p:`
  return `${['# API reference', introduction, code(imports.join('\n')), ...sections].join('\n\n')}\n`
}

/** Removes the commands and the attributes of the daemon from the page on expressions. */
export function withoutDaemon(page: string): string {
  const own = 'A peer has only the attributes that its application gives it.'
  return page
    .replace(/^```sh\n[^]*?^```\n\n/gm, '')
    .replace(/^(## Node attributes\n\n)[^]*?(?=^## )/m, `$1${own}\n\n`)
    .replace('In `roost find`', 'In a query')
}

/** Retitles a page of the manual, and turns its links to pages outside the package into plain text. */
function standalone(page: string, title: string): string {
  const targets: Readonly<Record<string, string>> = {
    'expressions.md': 'EXPRESSIONS.md',
    [`../../${EXAMPLE}`]: 'example',
  }
  return page
    .replace(/^# .*/, title)
    .replaceAll(/\[([^\]]+)\]\((?!https?:|#)([\w./#-]+)\)/g, (_link, text: string, target: string) =>
      targets[target] ? `[${text}](${targets[target]})` : text,
    )
}

function read(path: string): string {
  return readFileSync(path, 'utf8')
}
