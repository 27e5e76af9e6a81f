import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { homedir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { ACTIVE_ENVIRONMENT, activePrefix } from '../../protocol/index.ts'

/** Where conda's installers put their root, relative to the home directory. */
const CONDA_ROOTS = ['miniforge3', 'miniconda3', 'anaconda3', 'micromamba', '.local/share/mamba', '.conda']

/** Returns the real directory of `active`, `venv:PATH`, `conda:PATH` or `conda:NAME`. Throws `USAGE` if there is none. */
export function locateEnvironment(reference: string, directory: string, env: NodeJS.ProcessEnv): string {
  const home = env['HOME'] ?? homedir()
  const target = reference === ACTIVE_ENVIRONMENT ? activePrefix(env) : reference.replace(/^\w+:/, '')
  if (target === undefined)
    throw new RoostError('USAGE', 'env-from: no venv or conda environment is active', {
      hint: 'activate one, or name it as venv:PATH or conda:NAME',
    })
  const isName = reference.startsWith('conda:') && !target.includes('/')
  const path = target.startsWith('~/') ? home + target.slice(1) : target
  const prefix = isName ? findCondaEnvironment(target, home, env) : resolve(directory, path)
  if (isConda(prefix) || existsSync(join(prefix, 'pyvenv.cfg'))) return realpathSync(prefix)
  throw new RoostError('USAGE', `env-from: ${prefix} is not a venv or conda environment on this machine`, {
    hint: 'name one as venv:PATH or conda:NAME, or give a requirements.txt or environment.yml',
  })
}

function findCondaEnvironment(name: string, home: string, env: NodeJS.ProcessEnv): string {
  const { CONDA_EXE, CONDA_PREFIX, MAMBA_ROOT_PREFIX, CONDA_ENVS_PATH = '', CONDA_ENVS_DIRS = '' } = env
  const roots = [
    CONDA_EXE && resolve(CONDA_EXE, '../..'),
    MAMBA_ROOT_PREFIX,
    ...CONDA_ROOTS.map((root) => join(home, root)),
  ].flatMap((root) => root || [])
  const parents = [...`${CONDA_ENVS_PATH}:${CONDA_ENVS_DIRS}`.split(':'), ...roots.map((root) => join(root, 'envs'))]
  const known = [
    CONDA_PREFIX ?? '',
    ...parents.flatMap((parent) => namesIn(parent).map((one) => join(parent, one))),
    ...linesOf(join(home, '.conda/environments.txt')),
  ].filter((prefix) => prefix !== '' && isConda(prefix))
  const found = name === 'base' ? roots.find(isConda) : known.find((prefix) => basename(prefix) === name)
  if (found !== undefined) return found
  const names = [...new Set(known.map((prefix) => basename(prefix)))].join(', ')
  throw new RoostError('USAGE', `env-from: this machine has no conda environment named ${name}`, {
    hint: `${names && `it has ${names}; `}give another as conda:PATH, or use an environment.yml`,
  })
}

export function isConda(prefix: string): boolean {
  return existsSync(join(prefix, 'conda-meta'))
}

/** Returns the sorted names in a directory, which may be missing. */
export function namesIn(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).toSorted() : []
}

/** Returns the text of a file, or an empty string if it is missing. */
export function textOf(file: string): string {
  return existsSync(file) ? new TextDecoder().decode(readFileSync(file)) : ''
}

export function linesOf(file: string): string[] {
  return textOf(file).match(/.+/g) ?? []
}
