import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { Mutex } from '../../../overlay/index.ts'
import { runProgram } from '../run-program.ts'

/** Above this many files, flushing the whole file system is faster than flushing each. */
export const SINGLE_SYNCS_COUNT_MAX = 200
/** Concurrent flushes share a journal commit. One thread of Node's pool stays free. */
const PARALLEL_SYNCS_COUNT = 3
/** O_NONBLOCK keeps a named pipe from blocking the open. */
const READ = constants.O_RDONLY | constants.O_NONBLOCK

interface Batch {
  readonly requests: Iterable<string>[]
  /** Resolves to the error of each path that could not be flushed. */
  readonly done: Promise<ReadonlyMap<string, unknown>>
}

/**
 * Makes files and directories of one file system durable, off the event loop. The requests that arrive during a flush
 * share the next one.
 */
export class Flusher {
  readonly #singleCountMax: number
  readonly #mutex = new Mutex()
  #next: Batch | undefined

  /** Above `singleCountMax` paths, a flush is one syncfs(2), which also waits for the writes of other programs. */
  constructor(singleCountMax = SINGLE_SYNCS_COUNT_MAX) {
    this.#singleCountMax = singleCountMax
  }

  /**
   * Flushes the paths that still exist. If one fails, flushes the others and then throws its error. `paths` is iterated
   * more than once, and only as far as needed.
   */
  async flush(paths: Iterable<string>): Promise<void> {
    const batch = (this.#next ??= this.#schedule())
    batch.requests.push(paths)
    const failures = await batch.done
    if (failures.size === 0) return
    for (const path of paths) if (failures.has(path)) throw failures.get(path)
  }

  #schedule(): Batch {
    const requests: Iterable<string>[] = []
    const done = this.#mutex.run(async () => {
      // Requests of the same turn of the event loop join in.
      await new Promise((resolve) => setImmediate(resolve))
      this.#next = undefined
      const [first, ...rest] = distinctPaths(requests, this.#singleCountMax + 1)
      const isMany = first !== undefined && rest.length >= this.#singleCountMax
      return isMany && (await syncFileSystem(first)) ? new Map<string, unknown>() : syncEach(distinctPaths(requests))
    })
    return { requests, done }
  }
}

function distinctPaths(requests: readonly Iterable<string>[], countMax = Infinity): Set<string> {
  const distinct = new Set<string>()
  for (const paths of requests)
    for (const path of paths) {
      distinct.add(path)
      if (distinct.size >= countMax) return distinct
    }
  return distinct
}

async function syncEach(paths: ReadonlySet<string>): Promise<Map<string, unknown>> {
  const [queue, failures] = [paths.values(), new Map<string, unknown>()]
  const drain = async (): Promise<void> => {
    for (const path of queue)
      try {
        await using file = await open(path, READ)
        await file.sync()
      } catch (thrown) {
        if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') failures.set(path, thrown)
      }
  }
  await Promise.all(Array.from({ length: PARALLEL_SYNCS_COUNT }, drain))
  return failures
}

/** Calls syncfs(2) through sync(1). Returns false if that fails, or the system has neither. */
async function syncFileSystem(path: string): Promise<boolean> {
  return process.platform === 'linux' && (await runProgram('sync', ['-f', path], { timeoutMs: Infinity })).status === 0
}
