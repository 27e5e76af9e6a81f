import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { environmentKindOf, type EnvFrom } from '../../protocol/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import type { BuiltEnvironment } from '../unit.ts'

const UNIT_FILE = 'environment'
const SEARCH_PATHS: ReadonlySet<string> = new Set(['PATH', 'PYTHONPATH', 'LD_LIBRARY_PATH'])

/** Returns `env` with an environment activated. Search paths are extended, and the job's `own` variables are kept. */
export function activate(
  env: Record<string, string>,
  environment: BuiltEnvironment | undefined,
  own: Readonly<Record<string, string>>,
): Record<string, string> {
  if (environment === undefined) return env
  // These would point to the environment that was active where the job was submitted.
  const { PYTHONHOME: _home, VIRTUAL_ENV: _venv, CONDA_PREFIX: _conda, ...others } = env
  const active: Record<string, string> = { ...others, ROOST_ENV: join(environment.root, 'env') }
  for (const [name, value] of Object.entries(environment.variables))
    if (SEARCH_PATHS.has(name)) active[name] = env[name] ? `${value}:${env[name]}` : value
    else if (!(name in own && name in others)) active[name] = value
  return active
}

/** Parses the output of scripts/build-environment.sh, which the job's packages can influence. */
export function parseActivation(output: string, root: string): Record<string, string> {
  const variables: Record<string, string> = {}
  for (const entry of output.split('\0')) {
    const [, name, value = ''] = /^(?!ROOST_|(?:_|PWD|OLDPWD|SHLVL|PS1|USER)=)([A-Za-z_]\w*)=(.*)$/s.exec(entry) ?? []
    if (name !== undefined) variables[name] = value
  }
  const added = (variables['PATH'] ?? '').split(':').filter((path) => path.startsWith(`${root}/env/`))
  return { ...variables, PATH: [...new Set([`${root}/env/bin`, ...added])].join(':') }
}

/**
 * Makes a project's own code importable from the job's folder, like an editable install. It is not part of the cached
 * environment, which every edit would invalidate.
 */
export function withProjectCode(
  environment: BuiltEnvironment,
  { file }: EnvFrom,
  folder: string,
  isMounted = false,
): BuiltEnvironment {
  if (environmentKindOf(file) !== 'project' || /^\/|(^|\/)\.\.\//.test(file)) return environment
  const project = join(folder, dirname(file))
  // Only the unit can look into its mount. Python skips a directory that is missing.
  const PYTHONPATH = [join(project, 'src'), project].filter((path) => isMounted || existsSync(path)).join(':')
  return PYTHONPATH === '' ? environment : { ...environment, variables: { ...environment.variables, PYTHONPATH } }
}

/** Records a unit's environment, for use after a daemon restart. */
export function writeBuiltEnvironment(directory: UnitDirectory, environment: BuiltEnvironment): void {
  writeFileSync(join(directory.path, UNIT_FILE), JSON.stringify(environment), { mode: 0o600 })
}

export function readBuiltEnvironment(directory: UnitDirectory): BuiltEnvironment | undefined {
  const file = join(directory.path, UNIT_FILE)
  return existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as BuiltEnvironment) : undefined
}
