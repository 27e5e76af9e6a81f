import { shape, type Shape } from '../../../../overlay/index.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

/** The software environment that nodes build for a job. */
export interface EnvFrom {
  /** The requirements, project or conda file, relative to the submit directory. See also `isInstalledEnvironment`. */
  readonly file: string
  /** The hash of `ENVIRONMENT_ARCHIVE`. It is added at submission. */
  readonly sha256?: string
  /** Variables of the job that the build gets. Those that the files use as `${NAME}` are added at submission. */
  readonly variables?: readonly string[]
}

export type EnvironmentKind = 'requirements' | 'project' | 'conda'
export type EnvironmentTool = 'uv' | 'micromamba'

/**
 * The staged tar archive from which the environment is built. It holds the files below `files/`, and the path of the
 * main one in `main`.
 */
export const ENVIRONMENT_ARCHIVE = '.roost-environment.tar'

/** The node attributes that list the installed tools and the cached environments (`environmentTag`). */
export const ENVIRONMENT_TOOLS_ATTRIBUTE = 'EnvironmentTools'
export const ENVIRONMENTS_ATTRIBUTE = 'CachedEnvironments'
/** The node attribute that lists the tools that fail in isolation. The node refuses isolated units that need one. */
export const UNISOLATED_TOOLS_ATTRIBUTE = 'UnisolatedTools'

const FILE_CHARS_MAX = 1_024
const VARIABLES = { countMax: 100, charsMax: 256 }

export const envFromShape: Shape<EnvFrom> = shape.record({
  file: shape.text(FILE_CHARS_MAX),
  sha256: shape.optional(shape.text(64)),
  variables: shape.optional(shape.list(shape.text(VARIABLES.charsMax), VARIABLES.countMax)),
})

export function readEnvFrom(job: FieldReader): EnvFrom | undefined {
  const value = job.take('env-from')
  if (value === undefined) return undefined
  const table = typeof value === 'object' && !Array.isArray(value) ? job.table('env-from') : undefined
  const file = (table ? table.text('file', FILE_CHARS_MAX) : job.text('env-from', FILE_CHARS_MAX)) ?? ''
  const sha256 = table?.text('sha256', 64)
  const variables = table?.texts('variables', VARIABLES) ?? []
  table?.refuseOthers({})
  if (sha256 !== undefined || !isInstalledEnvironment(file)) environmentKindOf(file)
  if (sha256 !== undefined && !/^[0-9a-f]{64}$/.test(sha256))
    throw malformedJob(['env-from', 'sha256'], 'expected 64 hexadecimal digits')
  return { file, ...(sha256 !== undefined && { sha256 }), ...(variables.length > 0 && { variables }) }
}

export const ACTIVE_ENVIRONMENT = 'active'

/** Returns whether `env-from` names an environment on the submitter's machine. Submission replaces it with a file. */
export function isInstalledEnvironment(file: string): boolean {
  return file === ACTIVE_ENVIRONMENT || /^(venv|conda):./.test(file)
}

/** Returns the directory of a shell's activated environment. If both kinds are active, the first on the PATH wins. */
export function activePrefix(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const prefixes = [env['VIRTUAL_ENV'], env['CONDA_PREFIX']].filter(Boolean)
  const searched = env['PATH']?.split(':').map((path) => path.replace(/\/bin$/, ''))
  return searched?.find((prefix) => prefixes.includes(prefix)) ?? prefixes[0]
}

/** Returns a shell's activated environment as `venv:PATH` or `conda:PATH`. */
export function activeReference(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const prefix = activePrefix(env)
  return prefix && `${prefix === env['CONDA_PREFIX'] ? 'conda' : 'venv'}:${prefix}`
}

/** Classifies a file by its name. Throws `JOB_MALFORMED` for an unknown kind. */
export function environmentKindOf(file: string): EnvironmentKind {
  if (/(^|\/)pyproject\.toml$/.test(file)) return 'project'
  if (/\.ya?ml$/i.test(file)) return 'conda'
  if (/\.(txt|in|pip)$|requirements[^/]*$/i.test(file)) return 'requirements'
  throw malformedJob(
    ['env-from'],
    `expected requirements.txt, pyproject.toml or environment.yml, or else active, venv:PATH or conda:NAME, not \`${file}\``,
  )
}

export function environmentToolOf({ file }: EnvFrom): EnvironmentTool {
  if (isInstalledEnvironment(file)) return file.startsWith('conda:') ? 'micromamba' : 'uv'
  return environmentKindOf(file) === 'conda' ? 'micromamba' : 'uv'
}

/** Returns the short name under which nodes advertise a member's environment. A collision only misleads placement. */
export function environmentTag(owner: string, { sha256 = '' }: EnvFrom): string {
  return sha256.slice(0, 8) + owner.slice(-4)
}

/** Returns a rank expression that prefers the nodes that have built an environment. */
export function environmentRank(owner: string, envFrom: EnvFrom): string {
  return `identicalMember(${JSON.stringify(environmentTag(owner, envFrom))}, ${ENVIRONMENTS_ATTRIBUTE}) =?= true ? 1 : 0`
}
