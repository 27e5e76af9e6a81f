import { readFileSync, statSync } from 'node:fs'
import { basename, join, relative, resolve } from 'node:path'
import { RoostError, shape } from '../../../overlay/index.ts'
import { bytesText } from '../../protocol/index.ts'
import { parsed, valuesAt } from '../documents.ts'
import { localPathOf } from '../requirement-line.ts'
import { packWheel } from '../wheel.ts'
import { linesOf, namesIn, textOf } from './locate.ts'

/** An installed Python package. */
export interface Distribution {
  /** The name as a wheel's file name spells it. */
  readonly name: string
  readonly version: string
  readonly metadata: string
  /** The path of its .dist-info or .egg-info. */
  readonly info: string
  /** Its files, relative to site-packages. */
  readonly files: readonly string[]
  /** Where it came from, if not from an index (PEP 610). */
  readonly url?: string | undefined
  /** The source directory of an editable package. */
  readonly project?: string | undefined
}

/** The limits on a package that is sent as installed. It is held in memory, and the archive lacks ZIP64. */
const PACKED = { bytesMax: 1024 ** 3, filesCountMax: 65_000 }
/** Files that installers write. They differ between installations, and may record a login. */
const INSTALLER_FILE = /(^|\/)__pycache__\/|\.dist-info\/(RECORD|INSTALLER|REQUESTED|direct_url\.json|uv_\w+\.json)$/

/** Lists the packages in a site-packages directory. It runs nothing, so the environment needs no pip. */
export function readDistributions(site: string): Distribution[] {
  return namesIn(site).flatMap((entry) => {
    // An interrupted pip leaves names that start with a tilde.
    if (/^[^~].*\.(dist|egg)-info$/.test(entry)) return readDistribution(join(site, entry)) ?? []
    if (!entry.endsWith('.egg-link')) return []
    const [root = '', project = '.'] = linesOf(join(site, entry))
    const info = join(root, `${basename(entry, '.egg-link').replaceAll('-', '_')}.egg-info`)
    const linked = readDistribution(info)
    return linked ? { ...linked, files: [entry], project: resolve(root, project) } : []
  })
}

function readDistribution(info: string): Distribution | undefined {
  const isFile = statSync(info, { throwIfNoEntry: false })?.isFile()
  const metadata = textOf(isFile ? info : join(info, info.endsWith('.egg-info') ? 'PKG-INFO' : 'METADATA'))
  const [name, version] = [/^Name: *(\S+)/m.exec(metadata)?.[1], /^Version: *(\S+)/m.exec(metadata)?.[1]]
  if (name === undefined || version === undefined) return undefined
  const originFile = join(info, 'direct_url.json')
  const origin = parsed(originFile, () => parseOrigin(textOf(originFile)))
  const files = [
    ...linesOf(join(info, 'RECORD')).map((line) => line.replace(/^"?(.*?)"?,[^,]*,[^,]*$/, '$1')),
    ...linesOf(join(info, 'installed-files.txt')).map((line) => join(basename(info), line)),
  ]
  const project = origin.isEditable ? localPathOf(origin.url ?? '') : undefined
  return { name: normalName(name), version, metadata, info, files, url: origin.url, project }
}

/** Parses a direct_url.json. A package from an index has none, and so no `url`. */
function parseOrigin(text: string): { readonly url: string | undefined; readonly isEditable: boolean } {
  const origin: unknown = JSON.parse(text || '{}')
  const { url } = shape.record({ url: shape.optional(shape.text(Infinity)) })(origin, 'origin')
  return { url, isEditable: valuesAt(origin, 'dir_info.editable').includes(true) }
}

/** Reports whether a package was built from source for this platform. Indexes take only portable tags such as manylinux. */
export function isCompiledHere({ info }: Distribution): boolean {
  return /^Tag: \S+-linux_\w+\s*$/m.test(textOf(join(info, 'WHEEL')))
}

export function normalName(name: string): string {
  return name.toLowerCase().replaceAll(/[-_.]+/g, '_')
}

/** Packs an installed package into a wheel again, with some files added. Throws `JOB_MALFORMED` if it is too large. */
export function repack(
  { name, version, metadata, info, files }: Distribution,
  site: string,
  added: Readonly<Record<string, string>> = {},
): { readonly file: string; readonly bytes: Buffer } {
  const stem = info.endsWith('.dist-info') ? basename(info, '.dist-info') : `${name}-${version}`
  const entryPoints = textOf(join(info, 'entry_points.txt'))
  const commands = new Set(entryPoints.match(/^[^\s=]+(?= *=)/gm))
  const [contents, executables] = [new Map<string, Buffer>(), new Set<string>()]
  let totalBytes = 0
  for (const file of files.filter((one) => !INSTALLER_FILE.test(one)).toSorted()) {
    const path = resolve(site, file)
    const inPrefix = relative(resolve(site, '../../..'), path)
    const isScript = inPrefix.startsWith('bin/')
    const stats = statSync(path, { throwIfNoEntry: false })
    if (!stats?.isFile() || inPrefix.startsWith('../') || (isScript && commands.has(basename(file)))) continue
    totalBytes += stats.size
    if (totalBytes > PACKED.bytesMax || contents.size === PACKED.filesCountMax)
      throw new RoostError(
        'JOB_MALFORMED',
        `env-from: ${name} is not from an index, and exceeds ${bytesText(PACKED.bytesMax)} or ${PACKED.filesCountMax} files`,
        { hint: 'use a requirements.txt that says where nodes can download it' },
      )
    const outside = `${stem}.data/${isScript ? `scripts/${basename(file)}` : `data/${inPrefix}`}`
    const packed = path.startsWith(`${site}/`) ? relative(site, path) : outside
    contents.set(packed, isScript ? withoutInterpreterPath(readFileSync(path)) : readFileSync(path))
    if (stats.mode & 0o100) executables.add(packed)
  }
  const wheel = textOf(join(info, 'WHEEL')) || 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n'
  const texts = {
    ...added,
    // Every dependency is captured too, and its URL may hold a login.
    [`${stem}.dist-info/METADATA`]: metadata.replaceAll(/^Requires-Dist:.*:\/\/.*\r?\n?/gm, ''),
    [`${stem}.dist-info/WHEEL`]: wheel,
    [`${stem}.dist-info/entry_points.txt`]: entryPoints,
  }
  for (const [path, text] of Object.entries(texts)) contents.set(path, Buffer.from(text))
  const tag = wheel.match(/(?<=^Tag: )\S+/gm)?.findLast((one) => !one.startsWith('py2-')) ?? 'py3-none-any'
  return { file: `${name}-${version}-${tag}.whl`, bytes: packWheel(stem, contents, executables) }
}

/** Restores the first line that installers replace with the path of the environment's interpreter. */
function withoutInterpreterPath(script: Buffer): Buffer {
  return Buffer.from(script.toString('latin1').replace(/^#!.*\/python[\d.]*/, '#!python'), 'latin1')
}
