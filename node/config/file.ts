import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, resolve } from 'node:path'
import { isMap, isScalar, LineCounter, parseDocument, type Document, type Node, type Pair } from 'yaml'
import { decodeText, encodingOf, portableDuration } from '../../lib/terminal/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { checkLayer, type Fault } from './check.ts'
import { warnIfDigitsLost, type Warn } from './label.ts'
import { isRecord, toSettingValues } from './literal-text.ts'
import { builtInPaths, type PluginCatalog } from './plugin-catalog.ts'
import type { Layer } from './schema.ts'

/** The size limit for a configuration file. */
const FILE_BYTES_MAX = 1_048_576
/** The settings whose values are whole numbers or booleans, and those that are durations. */
const SCALARS =
  /^(port|api-port|log-files|plugins\.(aem|xfs|monitor|shared|fleet)|plugins\.monitor\.history|plugins\.xfs\.(port|empty-catalogs)|plugins\.aem\.(copies|cores|memoryBytes|preempt|dedicated|users|gpus|hideGpus|testGpus|environments))$/
const DURATIONS = /^(sensors\..+\.(every|timeout)|plugins\.monitor\.interval|plugins\.aem\.(lease|freeze|keep|grace))$/
/** No such setting is nested more deeply. This also ends the walk through a value that contains itself. */
const DEPTH_MAX = 3

interface ReadOptions {
  /** Makes an invalid file yield its directories, if there is no doubt about them. */
  readonly salvages?: boolean | undefined
  /** Whether the file was found in a usual place. With `salvages`, it then counts as empty if it is unreadable. */
  readonly isDefault?: boolean | undefined
  readonly warn?: Warn | undefined
  readonly catalog?: PluginCatalog | undefined
}

/** Reads and validates a configuration file. Throws `FILE_UNREADABLE`, or `CONFIG_MALFORMED` with a line and column. */
export async function readConfigFile(file: string, options: ReadOptions): Promise<Layer> {
  const bytes = await readBytes(file).catch((error: unknown) => {
    if (options.salvages && options.isDefault) return new Uint8Array()
    throw error
  })
  try {
    return await parseConfig(textOf(bytes, file), file, options)
  } catch (error) {
    // An invalid byte on another line leaves no doubt about the directories.
    const text = new TextDecoder(encodingOf(bytes)).decode(bytes).replaceAll('\r', '\n')
    const lines: readonly string[] = text.match(/^[^#\n]*(?<![\w/-])(data|user)["']?[ \t]*[:=].*/gm) ?? []
    if (!options.salvages || !lines.every((line) => /^(data|user):[^\uFFFD]*$/.test(line))) throw error
    return parseConfig(lines.join('\n'), file, {})
  }
}

/** Returns the `CONFIG_MALFORMED` error for a fault in a file that is otherwise valid. */
export async function errorAt(file: string, { path, message, hint }: Fault): Promise<RoostError> {
  const text = textOf(await readBytes(file), file)
  const { document, refuse } = parseText(text, file)
  const plugins = document.get('plugins')
  const names = isMap(plugins) ? plugins.items.map(({ key }) => String(key)) : []
  const written = names.find((name) => locatePlugin(name, dirname(file)) === path[1])
  return refuse(message, offsetOf(document, written ? path.with(1, written) : path), hint)
}

async function readBytes(file: string): Promise<Uint8Array> {
  const bytes = await readFile(file).catch((cause: NodeJS.ErrnoException) => {
    throw new RoostError('FILE_UNREADABLE', `cannot read configuration file ${file}: ${cause.code}`, { cause, file })
  })
  if (bytes.length > FILE_BYTES_MAX)
    throw new RoostError('CONFIG_MALFORMED', `${file} is longer than ${FILE_BYTES_MAX} bytes`, { file })
  return bytes
}

function textOf(bytes: Uint8Array, file: string): string {
  // The parser does not treat a lone CR as a line break, so a comment would swallow the rest of the file.
  return decodeText(bytes, file, 'CONFIG_MALFORMED').replaceAll(/\r(?!\n)/g, '\n')
}

/** Parses YAML. `refuse` creates the error for a problem at an offset. */
function parseText(
  text: string,
  file: string,
): { document: Document; refuse: (symptom: string, position: number, hint?: string) => RoostError } {
  const lines = new LineCounter()
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false, stringKeys: true })
  const refuse = (symptom: string, position: number, hint?: string): RoostError => {
    const { message = symptom, offset = position } = findPastedMarkup(text) ?? {}
    const { line, col } = lines.linePos(offset)
    return new RoostError('CONFIG_MALFORMED', `${file}:${line}:${col}: ${message}`, {
      file,
      line,
      column: col,
      ...(hint && { hint }),
    })
  }
  return { document, refuse }
}

/** Parses and validates the contents of a configuration file. */
async function parseConfig(
  text: string,
  file: string,
  { warn, catalog }: Pick<ReadOptions, 'warn' | 'catalog'>,
): Promise<Layer> {
  const { document, refuse } = parseText(text, file)
  const [syntax] = document.errors
  if (syntax?.code === 'MULTIPLE_DOCS')
    throw refuse('a second YAML document starts here', syntax.pos[0], 'remove the `---`, and merge the two parts')
  if (syntax) throw refuse(syntax.message.split('\n')[0]!, syntax.pos[0])
  let value: unknown
  try {
    value = normalizeSettings(toSettingValues(document))
  } catch (cause) {
    throw refuse(cause instanceof Error ? cause.message : String(cause), 0)
  }
  const labels = document.get('labels')
  for (const { key, value: label } of isMap(labels) ? labels.items : [])
    if (isScalar(label) && typeof label.value === 'number')
      warnIfDigitsLost(String(key), label.source ?? '', (warning) => warn?.(`${file}: ${warning}`))
  const checked = checkLayer(value)
  if ('layer' in checked) return resolvePluginPaths(checked.layer, dirname(file))
  // The plugins are loaded only to explain a fault.
  const { fault } = (catalog ? checkLayer(value, await builtInPaths(catalog)) : checked) as typeof checked
  throw refuse(fault.message, offsetOf(document, fault.path), fault.hint)
}

/** Makes the paths of plugins absolute, so that the daemon and commands load the same code wherever they run. */
function resolvePluginPaths(layer: Layer, base: string): Layer {
  if (!layer.plugins) return layer
  const entries = Object.entries(layer.plugins).map(([name, settings]) => [locatePlugin(name, base), settings] as const)
  return { ...layer, plugins: Object.fromEntries(entries) }
}

function locatePlugin(name: string, base: string): string {
  if (name.startsWith('~/')) return resolve(homedir(), name.slice(2))
  return /^(\/|\.\.?(\/|$))/.test(name) ? resolve(base, name) : name
}

/** Returns the source offset of the setting at `path`: that of its key, else its value, else its nearest parent. */
function offsetOf(document: Document, path: readonly (string | number)[]): number {
  for (let length = path.length; length > 0; length--) {
    const parent: unknown = document.getIn(path.slice(0, length - 1), true)
    const key = path[length - 1]!
    if (isMap(parent)) {
      const pair = (parent.items as Pair<Node, Node>[]).find((item) => String(item.key) === String(key))
      if (pair?.key?.range) return pair.key.range[0]
    }
    const node = document.getIn(path.slice(0, length), true) as Node | undefined
    if (node?.range) return node.range[0]
  }
  return document.contents?.range?.[0] ?? 0
}

/** Rewrites quoted numbers, quoted booleans, weeks and times such as `1:30:00` in the form that their settings take. */
export function normalizeSettings(value: unknown, path: readonly string[] = []): unknown {
  if (typeof value === 'string') {
    if (DURATIONS.test(path.join('.'))) return portableDuration(value)
    if (!SCALARS.test(path.join('.'))) return value
    return /^\d{1,15}$/.test(value) ? Number(value) : /^(true|false)$/i.test(value) ? /^t/i.test(value) : value
  }
  if (path.length === DEPTH_MAX || !isRecord(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, normalizeSettings(item, [...path, key])]))
}

/** Finds what a copy from a web page leaves where YAML expects structure. */
function findPastedMarkup(text: string): { readonly offset: number; readonly message: string } | undefined {
  const fence = text.search(/^(```|~~~)/m)
  if (fence !== -1) return { offset: fence, message: 'unexpected Markdown code fence; keep only the text inside it' }
  const space = /^ *([\w.-]+:|-)?\u00A0/m.exec(text)
  if (!space) return undefined
  return {
    offset: space.index + space[0].length - 1,
    message: 'unexpected no-break space (U+00A0); use ordinary spaces',
  }
}
