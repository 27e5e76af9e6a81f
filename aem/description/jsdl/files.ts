import { posix } from 'node:path'
import type { Draft, Origin } from '../draft.ts'
import { patternOf, shellWord, type Template } from '../shell.ts'
import { decoded, fetchedUrl, hasScheme } from '../uri.ts'
import { child, isTrue, readChildren, IGNORE } from './names.ts'
import type { Sweep } from './sweep.ts'
import type { Element } from './xml.ts'

/** The locations of JSDL's well-known file systems (GFD.136, section 6.4). */
const ROOTS: Readonly<Record<string, Template>> = {
  HOME: [{ variable: 'HOME' }],
  ROOT: [],
  SCRATCH: [{ variable: 'ROOST_SANDBOX' }],
  TMP: [{ variable: 'TMPDIR' }],
}

interface Context {
  readonly draft: Draft
  readonly sweep: Sweep
}

/** Resolves the file names in a JSDL document and translates its data staging. */
export class Files {
  readonly #roots = new Map(Object.entries(ROOTS))
  readonly #draft: Draft
  readonly #sweep: Sweep
  readonly #moves: string[] = []
  readonly #staged = new Set<string>()
  #destination: string | undefined

  constructor({ draft, sweep }: Context) {
    this.#draft = draft
    this.#sweep = sweep
  }

  /** Shell commands that copy staged inputs to the names that the document gives them. */
  get before(): readonly string[] {
    return this.#moves
  }

  /** Resolves a file name. Without a file system, it is relative to the job's directory. */
  named(element: Element): Template {
    return this.#placed(element, this.#sweep.name(element))
  }

  /** Resolves a value that may be a file name, keeping its whitespace. */
  value(element: Element): Template {
    return this.#placed(element, this.#sweep.template(element))
  }

  #placed(element: Element, template: Template): Template {
    const name = element.attributes['filesystemName']
    if (name === undefined) return template
    const root = this.#roots.get(name)
    if (!root) throw this.#draft.fault(element.origin, `no \`FileSystem\` is named \`${name}\``)
    return [...root, '/', ...template].filter((part) => part !== '')
  }

  /** Resolves the executable. A staged file is run from the sandbox; other names are looked up on the PATH. */
  program(element: Element): Template {
    const template = this.named(element)
    const [only, ...others] = template
    return typeof only === 'string' && others.length === 0 && this.#staged.has(only) ? [`./${only}`] : template
  }

  addFileSystem(element: Element): void {
    const name = element.attributes['name']
    const mountPoint = child(element, 'MountPoint')
    if (name === undefined) throw this.#draft.fault(element.origin, 'the `name` attribute is required')
    if (mountPoint) this.#roots.set(name, [this.#sweep.text(mountPoint).replace(/\/+$/, '')])
    else if (!this.#roots.has(name)) this.#roots.set(name, ROOTS['SCRATCH']!)
  }

  /**
   * Translates a `DataStaging` element. A relative URI refers to a file next to the document, and defaults to the file
   * name. Sources may also be on the web or in volumes; targets only in volumes.
   */
  stage(staging: Element): void {
    const file = child(staging, 'FileName')
    if (!file) throw this.#draft.fault(staging.origin, 'expected a `FileName`')
    let source: Element | undefined
    let isKept = false
    readChildren(staging, this.#draft, {
      FileName: IGNORE,
      FilesystemName: (element) => {
        if (this.#sweep.text(element) !== 'SCRATCH')
          throw this.#draft.unsupported(element.origin, 'files can only be staged into `SCRATCH`, the sandbox')
      },
      CreationFlag: (element) => {
        if (!['overwrite', 'append', 'dontOverwrite'].includes(this.#sweep.text(element)))
          throw this.#draft.fault(element.origin, 'expected `overwrite`, `append` or `dontOverwrite`')
      },
      DeleteOnTermination: (element) => {
        isKept ||= !isTrue(element, this.#draft)
      },
      Source: (element) => {
        source = element
      },
      Target: (element) => {
        isKept = true
        const uri = child(element, 'URI')
        if (uri && !isRelative(uri.text.trim())) this.#publish(file, uri)
      },
    })
    if (source) this.#stageInput(file, source)
    if (isKept) this.#draft.append(['stage', 'out'], patternOf(this.#sweep.name(file)), file.origin)
  }

  /** Sets `stage.to`. All outputs must go to one directory and keep their sandbox names. */
  #publish(file: Element, uri: Element): void {
    const [name, target] = [this.#sweep.text(file), this.#sweep.text(uri)]
    const url = /^https?:/i.test(target) ? undefined : fetchedUrl(target)
    const directory = url?.endsWith(`/${name}`) ? url.slice(0, -name.length - 1) : undefined
    if (directory === undefined || (this.#destination ?? directory) !== directory)
      throw this.#draft.unsupported(
        uri.origin,
        'all output files must go to one volume directory and keep their names',
        `use a URI such as \`lfn:/home/results/${name}\`, or remove the URI and use \`roost get\``,
      )
    this.#destination = directory
    this.#draft.set(['stage', 'to'], directory, uri.origin)
  }

  #stageInput(file: Element, source: Element): void {
    const name = posix.normalize(this.#sweep.text(file))
    const uri = child(source, 'URI')
    const from = uri ? this.#sweep.text(uri) : name
    const origin: Origin = uri?.origin ?? file.origin
    this.#staged.add(name)
    const url = fetchedUrl(from)
    if (url !== undefined) return this.#draft.fetch(name, url, origin)
    if (!isRelative(from))
      throw this.#draft.unsupported(
        origin,
        `cannot fetch \`${from}\`: unsupported location`,
        'use `https:`, `http:`, `lfn:` or a path relative to the job file, such as `<URI>words.txt</URI>`',
      )
    const path = posix.normalize(decoded(from))
    this.#draft.append(['stage', 'in'], path, origin)
    if (path === name) return
    const directory = posix.dirname(name)
    const [to, made] = [shellWord([name]), directory === '.' ? '' : `mkdir -p ${shellWord([directory])} && `]
    this.#moves.push(`${made}cp ${shellWord([path])} ${to}`)
  }
}

function isRelative(uri: string): boolean {
  return !hasScheme(uri) && !uri.startsWith('/')
}
