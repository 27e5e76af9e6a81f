import { existsSync, globSync, realpathSync, statSync } from 'node:fs'
import { basename, join, relative, resolve } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { BUILD_SETTINGS } from '../build-settings.ts'
import { listSources, unreadableError, type EnvironmentFile, type EnvironmentFiles } from '../collect.ts'
import { gpuBuildOf } from '../gpu-build.ts'
import { pytorchPageOf, type Pin } from '../pytorch.ts'
import { DISTRIBUTION, localPathOf, requirementIn, type Requirement } from '../requirement-line.ts'
import { activationScriptsOf, condaFileOf, condaVariablesOf, readCondaPackages } from './conda.ts'
import { isCompiledHere, normalName, readDistributions, repack, type Distribution } from './distributions.ts'
import { EDITABLE_HOOK, pathFileOf, type Editable } from './editables.ts'
import {
  expandSource,
  hasLiteralCredentials,
  packageSources,
  variablesIn,
  withoutCredentials,
  type PackageSource,
} from './indexes.ts'
import { isConda, locateEnvironment, namesIn, textOf } from './locate.ts'

export interface CapturedEnvironment extends EnvironmentFiles {
  readonly prefix: string
  readonly editables: readonly Editable[]
}

interface Submitter {
  readonly directory: string
  readonly env: NodeJS.ProcessEnv
  /** The names of the job's secrets. */
  readonly secrets: readonly string[]
}

/** Entries of site-packages that belong to the environment's own tools. */
const TOOL_ENTRY = /^([.~]|_virtualenv\.|__pycache__$|easy-install\.pth$|README)|\.(dist|egg)-info$/
const NAMED_COUNT_MAX = 5
/** The packages that every new venv may have. */
const SEEDS: ReadonlySet<string> = new Set(['pip', 'setuptools', 'wheel'])

/**
 * Describes an installed venv or conda environment as a requirements or conda file, which nodes build like any other.
 * Packages from an index are pinned, and the others are sent. Throws `USAGE`, `FILE_UNREADABLE` or `JOB_MALFORMED`.
 */
export async function captureEnvironment(reference: string, submitter: Submitter): Promise<CapturedEnvironment> {
  try {
    return await new Capture(locateEnvironment(reference, submitter.directory, submitter.env), submitter).run()
  } catch (cause) {
    throw unreadableError(cause, reference)
  }
}

class Capture {
  readonly #prefix: string
  readonly #submitter: Submitter
  /** The site-packages directory, or an empty string for a conda environment without Python. */
  readonly #site: string
  readonly #files = new Map<string, EnvironmentFile>()
  readonly #editables: Editable[] = []
  readonly #variables: string[] = []
  readonly #notes: string[] = []

  constructor(prefix: string, submitter: Submitter) {
    this.#prefix = prefix
    this.#submitter = submitter
    // An upgrade of Python leaves the old directory behind, and conda links python3.1 to the current one.
    const sites = globSync('lib/{python,pypy}*/site-packages', { cwd: prefix })
    const newest = sites.toSorted((one, other) => one.localeCompare(other, 'en', { numeric: true })).at(-1)
    const current = sites.find((site) => existsSync(join(prefix, 'bin', site.split('/')[1]!))) ?? newest
    this.#site = current === undefined ? '' : realpathSync(join(prefix, current))
  }

  async run(): Promise<CapturedEnvironment> {
    const [prefix, notes] = [this.#prefix, this.#notes]
    const conda = readCondaPackages(prefix)
    const condaEntries = conda.flatMap(({ files = [] }) =>
      files.flatMap((file) => /site-packages\/([^/]+)/.exec(file)?.[1] ?? []),
    )
    const owned = new Set(condaEntries)
    const distributions = readDistributions(this.#site).filter(({ info }) => !owned.has(basename(info)))
    const lines = await this.#requirements(distributions, owned)
    const main = `/${basename(prefix).replace(/^\.+/, '')}-packages.${isConda(prefix) ? 'yml' : 'txt'}`
    // Environments that work often break some declared requirement. One from another system may lack packages.
    const isComplete = process.platform === 'linux'
    const uv = `[pip]\nno-deps = ${isComplete}\nno-sources = true\nindex-strategy = "unsafe-first-match"\n`
    this.#files.set('/uv.toml', { text: uv })
    if (isConda(prefix)) {
      this.#files.set(main, { text: condaFileOf(conda, lines, notes) })
      // CUDA builds must also install for a job without a GPU.
      const cuda = conda.find(({ name }) => name === 'cuda-version' || name === 'cudatoolkit')?.version
      const settings = `export PIP_NO_DEPS=${isComplete}${cuda ? ` CONDA_OVERRIDE_CUDA=${cuda}` : ''}\n`
      this.#files.set(`/${BUILD_SETTINGS}`, { text: settings })
      for (const script of activationScriptsOf(prefix, conda))
        notes.push(`${script} is not sent; set its variables with --env, or run it in the job's command`)
      const stored = condaVariablesOf(prefix).join(', ')
      if (stored) notes.push(`the environment's variables are not sent: ${stored}; pass them with --env or --secret`)
    } else {
      this.#files.set(main, { text: `${lines.join('\n')}\n` })
      const version = basename(join(this.#site, '..')).replace('python', '')
      if (this.#site) this.#files.set('/.python-version', { text: `${version}\n` })
      if (/^include-system-site-packages *= *true/im.test(textOf(join(prefix, 'pyvenv.cfg'))))
        notes.push(`${prefix} also uses the system's packages, which are not sent; install those that you need in it`)
    }
    const pinsOf = (packages: readonly Pin[]): Requirement[] =>
      packages.flatMap(({ name, version }) => requirementIn(`${name}==${version}`) ?? [])
    const gpuBuild = gpuBuildOf({
      python: pinsOf(distributions),
      conda: pinsOf(conda),
      indexes: { main: [], extra: [] },
    })
    return { prefix, main, files: this.#files, variables: this.#variables, editables: this.#editables, notes, gpuBuild }
  }

  /** Returns the requirements for everything in site-packages apart from conda's entries. */
  async #requirements(distributions: readonly Distribution[], condaEntries: ReadonlySet<string>): Promise<string[]> {
    const { directory, env, secrets } = this.#submitter
    const sources = packageSources(this.#prefix, directory, env).map((one) => expandSource(one, env, secrets))
    const { local = [], remote = [] } = Object.groupBy(sources, ({ place }) => place)
    const lines: string[] = []
    const { seeds = [], others = [] } = Object.groupBy(distributions, ({ name, project }) =>
      SEEDS.has(name) && !project ? 'seeds' : 'others',
    )
    for (const one of others)
      lines.push(
        ...(one.project ? [await this.#editable(one, one.project)] : this.#installed(one, local, distributions)),
      )
    // Seeds alone must not make a build depend on the network.
    const needsIndex = lines.some((line) => line.includes('=='))
    for (const one of seeds)
      lines.push(...(needsIndex ? this.#installed(one, local, distributions) : [this.#addWheel(one)]))
    for (const source of local)
      this.#noteLocalIndex(
        source,
        distributions.filter(({ name, version }) => lines.includes(`${name}==${version}`)),
      )
    const owned = distributions.flatMap(({ files }) => files.map((file) => file.replace(/\/.*/s, '')))
    const options = needsIndex ? remote.flatMap((one) => this.#option(one)) : []
    return [...options, ...lines, ...this.#looseFiles(new Set([...condaEntries, ...owned]))]
  }

  #installed(
    distribution: Distribution,
    localSources: readonly PackageSource[],
    all: readonly Distribution[],
  ): string[] {
    const { name, version, url } = distribution
    const pin = `${name}==${version}`
    if (url !== undefined) return [this.#addWheel(distribution)]
    const archives = localSources.flatMap((source) => this.#archivesOf(distribution, source))
    for (const archive of archives) this.#addCopy(`/links/${basename(archive)}`, archive)
    if (archives.length === 1) return [`./links/${basename(archives[0]!)}`]
    if (archives.length > 1) return ['--find-links ./links', pin]
    const page = pytorchPageOf(distribution, all)
    if (page) return [`--find-links ${page}`, pin]
    // The public index refuses local versions, and a package that was compiled here may not build on its own.
    return [version.includes('+') || isCompiledHere(distribution) ? this.#addWheel(distribution) : pin]
  }

  /** Reports the pinned packages that may have come from a local index, which nodes cannot read. */
  #noteLocalIndex(source: PackageSource, pinned: readonly Distribution[]): void {
    if (source.option === 'find-links') return
    const names = pinned
      .map(({ name }) => name)
      .filter((name) => source.option === 'index-url' || existsSync(this.#directoryOf(name, source)))
    if (names.length === 0) return
    const listed = names.slice(0, NAMED_COUNT_MAX).join(', ') + (names.length > NAMED_COUNT_MAX ? ' and more' : '')
    this.#notes.push(
      `the local index ${source.url} is not sent, so nodes look elsewhere for ${listed}; to send a package, name its wheel's directory in UV_FIND_LINKS`,
    )
  }

  #directoryOf(name: string, { option, url }: PackageSource): string {
    const below = option === 'find-links' ? '' : name.replaceAll('_', '-')
    return resolve(this.#submitter.directory, localPathOf(url) ?? url, below)
  }

  /** Finds a package's wheels and source archives in a local index or `find-links` directory. */
  #archivesOf({ name, version }: Distribution, source: PackageSource): string[] {
    const directory = this.#directoryOf(name, source)
    const matches = namesIn(`${directory}/`).filter((file) => {
      const [, named = '', numbered] = /^(.+?)-(\d[^-]*)/.exec(file.replace(DISTRIBUTION, '')) ?? []
      return DISTRIBUTION.test(file) && normalName(named) === name && numbered === version
    })
    return matches.map((file) => join(directory, file))
  }

  async #editable(distribution: Distribution, directory: string): Promise<string> {
    const { name, files } = distribution
    if (!existsSync(directory))
      throw new RoostError(
        'FILE_UNREADABLE',
        `env-from: the source of editable package ${name} is gone: ${directory}`,
        {
          hint: 'uninstall the package, or install it again from its new place',
        },
      )
    const project = realpathSync(directory)
    const pathFile = pathFileOf({ name, project }, distribution, this.#site)
    if (pathFile !== undefined) {
      this.#editables.push({ name, project })
      const kept = files.filter((file) => !EDITABLE_HOOK.test(file))
      return this.#addWheel({ ...distribution, files: kept }, { [`${name}.pth`]: pathFile })
    }
    this.#notes.push(`nodes build ${name} from ${project}, and build the environment again after each change there`)
    for (const file of await listSources(project, this.#notes))
      this.#addCopy(`/sources/${name}/${relative(project, file)}`, file)
    return `./sources/${name}`
  }

  /** Packs the modules that were copied into site-packages without an installer. */
  #looseFiles(owned: ReadonlySet<string>): string[] {
    const loose = namesIn(this.#site).filter((entry) => !owned.has(entry) && !TOOL_ENTRY.test(entry))
    const { hooks = [], modules = [] } = Object.groupBy(loose, (entry) =>
      /\.(pth|egg|egg-link)$/.test(entry) ? 'hooks' : 'modules',
    )
    for (const hook of hooks) this.#notes.push(`${join(this.#site, hook)} is not sent; install its code with pip`)
    if (modules.length === 0) return []
    const below = modules.map((entry) => `${entry}/**`)
    const files = [...modules, ...globSync(below, { cwd: this.#site })]
    const [name, version] = ['roost_loose_files', '0']
    const metadata = `Metadata-Version: 2.1\nName: ${name}\nVersion: ${version}\n`
    return [this.#addWheel({ name, version, metadata, info: join(this.#site, name), files })]
  }

  /** Returns the line for an index. Its credentials are used only if secrets of the job hold them, or the whole URL. */
  #option({ option, url }: PackageSource): string[] {
    const { env, secrets } = this.#submitter
    const missingIn = (text: string): string | undefined => variablesIn(text).find((name) => !secrets.includes(name))
    const lineFor = (text: string): string[] => {
      const name = missingIn(text)
      if (name !== undefined)
        throw new RoostError(
          'USAGE',
          `env-from: your --${option} setting uses \${${name}}, which is ${env[name] ? 'not sent' : 'not set'}`,
          { hint: `${env[name] ? '' : `export ${name} and `}add --secret ${name}` },
        )
      this.#variables.push(...variablesIn(text))
      return [`--${option} ${text}`]
    }
    const missing = missingIn(url)
    if (missing === undefined && !hasLiteralCredentials(url)) return lineFor(url)
    const bare = withoutCredentials(url)
    const host = URL.parse(bare)?.hostname ?? ''
    const holder = missing ?? [...secrets, ...Object.keys(env)].find((name) => env[name] === url)
    const name = holder ?? `INDEX_${host.toUpperCase().replaceAll(/\W/g, '_')}`
    if (secrets.includes(name)) return lineFor(`\${${name}}`)
    // Without the index, a node would look for private names in the public one, where anyone can register them.
    this.#notes.push(
      `the login for the index at ${host} is not sent; if nodes need it, ${holder ? '' : `export its whole URL as ${name} and `}add --secret ${name}`,
    )
    return lineFor(bare)
  }

  #addWheel(distribution: Distribution, added?: Readonly<Record<string, string>>): string {
    const { file, bytes } = repack(distribution, this.#site, added)
    this.#files.set(`/wheels/${file}`, { bytes })
    return `./wheels/${file}`
  }

  #addCopy(path: string, source: string): void {
    const stats = statSync(source, { throwIfNoEntry: false })
    if (stats?.isFile()) this.#files.set(path, { source, size: stats.size, isExecutable: (stats.mode & 0o100) !== 0 })
  }
}
