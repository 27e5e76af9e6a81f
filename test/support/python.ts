import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

/** The conda environment that `.ci/run` creates. Set `ROOST_TEST_PYTHON` to use one in another directory. */
const PREFIX = process.env['ROOST_TEST_PYTHON'] ?? '/opt/roost-test-python'

/** The directory of the environment's programs. */
export const CONDA_BIN = join(PREFIX, 'bin')

export const PYTHON = join(CONDA_BIN, 'python')

/** A second environment with PyTorch, JupyterLab and R, which `.ci/run` creates only for the tests that use it. */
export const PROGRAMS_BIN = join(process.env['ROOST_TEST_PROGRAMS'] ?? '/opt/roost-test-programs', 'bin')

/** Returns whether the environment has all of these packages, by their names on conda-forge. */
export function hasCondaPackages(...names: readonly string[]): boolean {
  const records = join(PREFIX, 'conda-meta')
  if (!existsSync(records)) return false
  // A record is named NAME-VERSION-BUILD.json.
  const installed = new Set(readdirSync(records).map((file) => file.split('-').slice(0, -2).join('-')))
  return names.every((name) => installed.has(name))
}
