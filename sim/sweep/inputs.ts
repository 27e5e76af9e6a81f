import { hash } from 'node:crypto'
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { RoostError } from '../../overlay/error/index.ts'
import { churnFileOf } from '../churn/index.ts'
import { matrixFileOf } from '../latency-matrix.ts'
import { moduleFileOf } from '../modules.ts'
import { plainValue } from '../share.ts'
import type { Task } from './plan.ts'

/** Matches a relative module specifier, or the name of the bundle's cached script. */
const SPECIFIER = /["'](\.\.?\/[^"'\n]+\.(?:[cm]?[jt]s|json)|[\w-]+\.script)["']/g

/** Returns the file with which the value of a setting starts, if any. The scenario counts as a setting. */
export function fileIn(name: string, text: string): string | undefined {
  if (name === 'scenario' || name === 'protocol') return moduleFileOf(text)
  if (name === 'churn') return churnFileOf(text)
  if (name === 'latency') return matrixFileOf(text)
  if (name === 'population') return /^(synthetic$|uniform:)/.test(text) ? undefined : text
  return (name === 'queries' || name === 'workload') && Number.isNaN(Number(text)) ? text : undefined
}

/** Throws `USAGE` if a setting names a pipe, which only one run could read. */
export function refusePipes(given: Task['given']): void {
  for (const [name, text] of Object.entries(given)) {
    const file = fileIn(name, text) ?? ''
    if (existsSync(file) && !statSync(file).isFile())
      throw new RoostError('USAGE', `--${name}: ${file} is not a regular file`, {
        hint: 'every run reads it, so save the data in a file',
      })
  }
}

/** Returns an input's absolute path. A module's links are resolved, because its imports are relative to the target. */
export function pathOf(file: string): string {
  return /\.[cm]?[jt]s$/.test(file) ? realpathSync(file) : resolve(file)
}

/** Returns the paths of the files that a run's settings name. */
export function inputsOf({ scenario, given }: Pick<Task, 'scenario' | 'given'>): string[] {
  return Object.entries({ scenario, ...given })
    .flatMap(([name, text]) => fileIn(name, text) ?? [])
    .map(pathOf)
}

/** Reads files and everything that they import by relative path. */
export function readWithImports(paths: readonly string[]): Map<string, Buffer> {
  const files = new Map<string, Buffer>()
  const found = new Set(paths)
  for (const path of found) {
    if (!statSync(path, { throwIfNoEntry: false })?.isFile()) continue
    const bytes = readFileSync(path)
    files.set(path, bytes)
    if (/\.([cm]?[jt]s|script)$/.test(path))
      for (const [, specifier] of bytes.toString().matchAll(SPECIFIER)) found.add(resolve(dirname(path), specifier!))
  }
  return files
}

/** Names runs by all that determines their results: roost's code, the parameters, and the contents of the inputs. */
export class RunKeys {
  readonly #code: readonly string[]
  readonly #digests = new Map<string, string>()
  /** The size and modification time of each hashed file. */
  readonly #stamps = new Map<string, string>()

  /** `entry` is the script that Node.js runs for `roost`. */
  constructor(entry: string) {
    this.#code = entry.endsWith('.ts')
      ? ['sim/index.ts', 'sim/library.ts', 'node/codec/index.ts'].map((file) => join(dirname(entry), file))
      : [entry]
  }

  keyOf(task: Task): string {
    const given = Object.entries(task.given)
      .map(([name, text]) => `${name}=${plainValue(text)}`)
      .sort()
    const files = [...this.#code, ...inputsOf(task).sort()].map((path) => this.#digestOf(path))
    return hash('sha256', JSON.stringify([task.scenario, task.nodes, task.seed, task.mode, given, files]))
  }

  /** Throws if a hashed file has changed, since a run that has just ended may have read either version. */
  requireUnchanged(): void {
    for (const [path, stamp] of this.#stamps)
      if (stampOf(path) !== stamp)
        throw new RoostError('SWEEP_FAILED', `${path} changed during the sweep`, {
          hint: 'repeat the command to use its new contents in all runs',
        })
  }

  #digestOf(path: string): string {
    let digest = this.#digests.get(path)
    if (digest !== undefined) return digest
    const files = readWithImports([path])
    for (const file of files.keys()) if (!this.#stamps.has(file)) this.#stamps.set(file, stampOf(file))
    digest = hash('sha256', [...files.values()].map((bytes) => hash('sha256', bytes)).join())
    this.#digests.set(path, digest)
    return digest
  }
}

function stampOf(path: string): string {
  const stats = statSync(path, { throwIfNoEntry: false })
  return `${stats?.size} ${stats?.mtimeMs}`
}
