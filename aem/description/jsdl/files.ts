import { posix } from 'node:path'
import { decoded, volumePathOf } from '../../protocol/index.ts'
import type { Draft, Origin } from '../draft.ts'
import { isRelative, type Credential, type Locations, type PerElement } from '../locations.ts'
import { patternOf, shellWord, type Template } from '../shell.ts'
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
  readonly locations: Locations
}

/** An output file with a destination. */
interface Target {
  readonly names: PerElement
  readonly urls: PerElement
  readonly isMapped: boolean
  /** The `CreationFlag`, unless it allows overwriting. */
  readonly flag: Element | undefined
  readonly origin: Origin
}

/** Resolves the file names in a JSDL document and translates its data staging. */
export class Files {
  readonly #roots = new Map(Object.entries(ROOTS))
  readonly #draft: Draft
  readonly #sweep: Sweep
  readonly #moves: string[] = []
  readonly #staged = new Set<string>()
  readonly #locations: Locations
  readonly #targets: Target[] = []
  #hasStaging = false

  constructor({ draft, sweep, locations }: Context) {
    this.#locations = locations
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

  /** Returns the commands that change to a `WorkingDirectory`. */
  enter(element: Element): string[] {
    const directory = this.named(element)
    const path = patternOf(directory)
    if (path === '.' || path === '') return []
    if (this.#hasStaging) {
      this.#draft.note(element.origin, "the job's sandbox, which holds the staged files, is used instead")
      return []
    }
    if (path.startsWith('/'))
      this.#draft.note(element.origin, '`roost get` cannot fetch files from outside the sandbox')
    return [`mkdir -p ${shellWord(directory)} && cd ${shellWord(directory)} || exit`]
  }

  /** Translates the `DataStaging` elements. A relative URI refers to a file next to the document. */
  stageAll(stagings: readonly Element[]): void {
    this.#hasStaging = stagings.length > 0
    for (const staging of stagings) this.#stage(staging)
    const [directory, ...others] = new Set(this.#targets.map(volumeDirectoryOf))
    const [first] = this.#targets
    const isOneUnit = !this.#draft.has('array') && (this.#draft.get(['nodes']) ?? 1) === 1
    // One new volume directory is published atomically.
    if (first && directory !== undefined && others.length === 0 && isOneUnit)
      return this.#draft.set(['stage', 'to'], directory, first.origin)
    for (const { names, urls, flag, origin } of this.#targets) {
      if (flag) throw this.#draft.unsupported(flag.origin, 'an upload always replaces its target', 'use `overwrite`')
      this.#locations.upload(names, urls, origin)
    }
  }

  #stage(staging: Element): void {
    const file = child(staging, 'FileName')
    if (!file) throw this.#draft.fault(staging.origin, 'expected a `FileName`')
    const credential = credentialOf(staging)
    const inline = child(staging, 'InlineData')
    const children = staging.children.filter((one) => one !== inline && !(credential && one.name === 'Credential'))
    let [source, target, flag]: (Element | undefined)[] = []
    let isKept = false
    readChildren({ ...staging, children }, this.#draft, {
      FileName: IGNORE,
      FilesystemName: (element) => {
        const root = this.#roots.get(this.#sweep.text(element))
        if (root !== ROOTS['SCRATCH'] && root !== ROOTS['HOME'])
          throw this.#draft.unsupported(
            element.origin,
            'files can only be staged into the sandbox: `SCRATCH` or `HOME`',
          )
      },
      CreationFlag: (element) => {
        if (!['overwrite', 'append', 'dontOverwrite'].includes(this.#sweep.text(element)))
          throw this.#draft.fault(element.origin, 'expected `overwrite`, `append` or `dontOverwrite`')
        if (this.#sweep.text(element) !== 'overwrite') flag = element
      },
      DeleteOnTermination: (element) => {
        isKept ||= !isTrue(element, this.#draft)
      },
      Source: (element) => void (source = element),
      Target: (element) => void (target = element),
    })
    if (inline) this.#writeInput(file, inline)
    else if (source) this.#stageInput(file, child(source, 'URI'), credential)
    if (isKept || target) this.#draft.append(['stage', 'out'], patternOf(this.#sweep.name(file)), file.origin)
    const uri = target && child(target, 'URI')
    if (!uri) return
    const { origin } = uri
    const [names, uris] = [this.#sweep.texts(file), this.#sweep.texts(uri)]
    if (!uris.every(isRelative)) {
      const urls = uris.map((one) => this.#locations.resolve(one, origin, credential))
      this.#targets.push({ names, urls, flag, origin, isMapped: uris.some((one) => this.#locations.isMapped(one)) })
    } else if (uris[0] && uris[0] !== names[0])
      this.#draft.note(origin, `\`roost get\` fetches the file as \`${names[0]}\`; use a file: URI to rename it`)
  }

  /** Creates a file from UNICORE's `InlineData`. Like any staged input, it is executable. */
  #writeInput(file: Element, data: Element): void {
    for (const name of this.#sweep.texts(file)) this.#staged.add(posix.normalize(name))
    const to = shellWord(['./', ...this.#sweep.name(file)])
    const content = shellWord(this.#sweep.template(data))
    this.#moves.push(`mkdir -p "$(dirname ${to})" && printf %s ${content} >${to} && chmod u+x ${to} || exit`)
  }

  #stageInput(file: Element, uri: Element | undefined, credential: Credential | undefined): void {
    const names = this.#sweep.texts(file).map((name) => posix.normalize(name))
    const uris = uri ? this.#sweep.texts(uri) : names
    const { origin } = uri ?? file
    for (const name of names) this.#staged.add(name)
    if (!uris.every(isRelative))
      return this.#locations.fetch(
        names,
        uris.map((one) => this.#locations.resolve(one, origin, credential)),
        origin,
      )
    const paths = uris.map((one) => posix.normalize(decoded(one)))
    for (const path of new Set(paths)) this.#draft.append(['stage', 'in'], path, origin)
    if (paths.join('\0') === names.join('\0')) return
    const from = this.#sweep.name(uri ?? file).map((part) => (typeof part === 'string' ? decoded(part) : part))
    const to = shellWord(this.#sweep.name(file))
    const made = names.some((name) => name.includes('/')) ? `mkdir -p "$(dirname ${to})" && ` : ''
    this.#moves.push(`${made}cp -R ${shellWord(from)} ${to}`)
  }
}

/** Returns the volume directory of a target that the document itself puts there under its sandbox name. */
function volumeDirectoryOf({ names: [name = ''], urls: [url = ''], isMapped }: Target): string | undefined {
  const directory = url.slice(0, -name.length - 1)
  return !isMapped && volumePathOf(directory) && url.endsWith(`/${name}`) ? directory : undefined
}

/** Reads the user name and password of the HPC File Staging Profile. */
function credentialOf(staging: Element): Credential | undefined {
  const credential = child(staging, 'Credential')
  const token = credential && child(credential, 'UsernameToken')
  const [user, password] = ['Username', 'Password'].map((name) => token && child(token, name)?.text.trim())
  return user === undefined || password === undefined ? undefined : { user, password }
}
