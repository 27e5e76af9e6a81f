/**
 * Finds uv and micromamba. An isolated build gets a copy of its tool, but snap, pyenv, asdf and mise install launchers
 * for a program that isolation hides. So each tool is tried in isolation, and asked for its real program if that fails.
 */
import { existsSync, statSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import { runProgram } from '../../../lib/common/index.ts'
import type { EnvironmentTool } from '../../protocol/index.ts'
import { probeProgram, type Isolator } from '../isolation/index.ts'
import { isExecutable } from '../system/index.ts'

export interface FoundTool {
  readonly path: string
  /** Why it cannot serve isolated builds. */
  readonly problem?: string
}

interface ToolsDependencies {
  /** The daemon's environment. */
  readonly env: NodeJS.ProcessEnv
  readonly isolator: Isolator | undefined
  /** An existing directory that isolated units cannot see. */
  readonly scratch: string
}

/** The arguments that make a tool print the path of its own program, and the pattern that finds it. */
const OWN_PATH: Readonly<Record<EnvironmentTool, { readonly words: string; readonly pattern: RegExp }>> = {
  uv: { words: 'run --no-project --no-config --offline --no-python-downloads printenv UV', pattern: /^(\/.*)$/m },
  micromamba: { words: 'shell hook --shell posix', pattern: /"(\/[^"]*mamba)"/ },
}
const ASK_MS = 10_000
/** How soon a newly installed tool is noticed. */
const FOUND_AGE_MS_MAX = 5_000
/** How soon an unchanged tool that failed is tried again. The machine may only have been overloaded. */
const FAILURE_AGE_MS_MAX = 300_000

export class EnvironmentTools {
  readonly #dependencies: ToolsDependencies
  #tools: ReadonlyMap<EnvironmentTool, FoundTool> = new Map()
  readonly #probes = new Map<EnvironmentTool, { readonly stamp: string; readonly atMs: number }>()
  #dueMs = 0

  constructor(dependencies: ToolsDependencies) {
    this.#dependencies = dependencies
  }

  /** Returns the tools as last seen, and looks again in the background if that is due. */
  current(): ReadonlyMap<EnvironmentTool, FoundTool> {
    if (performance.now() >= this.#dueMs) void this.refresh()
    return this.#tools
  }

  /** Looks for the tools, and probes those that have changed. Never rejects. */
  async refresh(): Promise<void> {
    this.#dueMs = Infinity
    const found = [...findEnvironmentTools(this.#dependencies.env)]
    this.#tools = new Map(
      await Promise.all(found.map(async ([name, path]) => [name, await this.#check(name, path)] as const)),
    )
    this.#dueMs = performance.now() + FOUND_AGE_MS_MAX
  }

  async #check(name: EnvironmentTool, path: string): Promise<FoundTool> {
    const [known, probe] = [this.#tools.get(name), this.#probes.get(name)]
    if (known && probe?.stamp === stampOf(path, known.path)) {
      if (known.problem === undefined || performance.now() - probe.atMs < FAILURE_AGE_MS_MAX) return known
    }
    const tool = await this.#probe(name, path)
    this.#probes.set(name, { stamp: stampOf(path, tool.path), atMs: performance.now() })
    return tool
  }

  async #probe(name: EnvironmentTool, path: string): Promise<FoundTool> {
    const { env, isolator, scratch } = this.#dependencies
    if (isolator === undefined) return { path }
    const problem = await probeProgram(isolator, scratch, path)
    if (problem === undefined) return { path }
    const { words, pattern } = OWN_PATH[name]
    const { stdout } = await runProgram(path, words.split(' '), { timeoutMs: ASK_MS, env, cwd: '/' })
    const real = pattern.exec(stdout)?.[1]
    const works = real !== undefined && (await probeProgram(isolator, scratch, real)) === undefined
    return works ? { path: real } : { path, problem }
  }
}

/** Returns a text that changes when one of these files is replaced or removed. */
function stampOf(...paths: readonly string[]): string {
  return paths
    .map((path) => {
      try {
        const { ino, ctimeMs } = statSync(path)
        return `${path} ${ino} ${ctimeMs}`
      } catch {
        // The next probe reports what is wrong with the file.
        return ''
      }
    })
    .join()
}

/** Finds the tools on the PATH, or in ~/.local/bin, where their installers put them and services do not look. */
export function findEnvironmentTools({ PATH = '', HOME = '' }: NodeJS.ProcessEnv): Map<EnvironmentTool, string> {
  const directories = [...PATH.split(':'), join(HOME, '.local/bin')].filter(isAbsolute)
  const found = new Map<EnvironmentTool, string>()
  for (const tool of Object.keys(OWN_PATH) as EnvironmentTool[]) {
    const file = directories.map((path) => join(path, tool)).find((path) => existsSync(path) && isExecutable(path))
    if (file !== undefined) found.set(tool, file)
  }
  return found
}
