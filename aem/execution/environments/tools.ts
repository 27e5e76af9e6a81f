import { existsSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import type { EnvironmentTool } from '../../protocol/index.ts'
import { isExecutable } from '../system/index.ts'

const TOOLS: readonly EnvironmentTool[] = ['uv', 'micromamba']

/** Finds the tools on the PATH, or in ~/.local/bin, where their installers put them and services do not look. */
export function findEnvironmentTools({ PATH = '', HOME = '' }: NodeJS.ProcessEnv): Map<EnvironmentTool, string> {
  const directories = [...PATH.split(':'), join(HOME, '.local/bin')].filter(isAbsolute)
  const found = new Map<EnvironmentTool, string>()
  for (const tool of TOOLS) {
    const file = directories.map((path) => join(path, tool)).find((path) => existsSync(path) && isExecutable(path))
    if (file !== undefined) found.set(tool, file)
  }
  return found
}
