import { appendFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { until } from '../support/machine.ts'
import { untilVolumeIsWhole, WAIT_MS } from '../support/procedures.ts'
import { waitForMembers, type Grid, type GridNode } from './grid.ts'
import { CURRENT } from './release.ts'

/** The pauses between two writes. A command costs far more CPU time than a write to a mount. */
const PAUSE_MS = { cli: 500, mount: 100 }

/**
 * Upgrades a node while the others append lines to files in the volume `shared`, through the CLI and through a mount.
 * Every acknowledged line must be stored once, in order. The nodes that are already `upgraded` must see no error,
 * except that a leader of release 0.3 may take the restarting node for an outdated one.
 */
export async function upgradeUnderWrites(grid: Grid, node: GridNode, upgraded: readonly GridNode[]): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const writers: LineWriter[] = []
  for (const origin of grid.filter((other) => other !== node)) {
    const { directory } = cleanUp.use(await origin.mount('shared'))
    const name = `${origin.name}-during-${node.name}`
    const put: Append = (file, line) => origin.text(`fs put --append - shared:/${file}`, line)
    const write: Append = (file, line) => appendFile(join(directory, file), line)
    writers.push(
      cleanUp.use(new LineWriter(origin, `${name}.cli`, put, PAUSE_MS.cli)),
      cleanUp.use(new LineWriter(origin, `${name}.mount`, write, PAUSE_MS.mount)),
    )
  }
  const untilAllHaveWritten = (): Promise<unknown> => Promise.all(writers.map((writer) => writer.untilNextLine()))

  await untilAllHaveWritten()
  await node.stop()
  await node.start(CURRENT)
  await waitForMembers(grid)
  await untilAllHaveWritten()
  await cleanUp.disposeAsync()
  await untilVolumeIsWhole(grid[0], 'shared')

  const mayHaveOldLeader = writers.some(({ origin }) => !upgraded.includes(origin))
  for (const { origin, file, acknowledged, refused } of writers) {
    const stored = (await node.text(`fs cat shared:/${file}`)).split(/^/m)
    // A write that reports an error may still take effect.
    expect(
      stored.filter((line) => !refused.has(line)),
      file,
    ).toEqual(acknowledged)
    const unexpected = [...refused.values()].filter(
      (error) => !(mayHaveOldLeader && error.includes('CATALOG_OUTDATED')),
    )
    if (upgraded.includes(origin)) expect(unexpected, file).toEqual([])
  }
}

type Append = (file: string, line: string) => Promise<unknown>

/** Appends numbered lines to a file until it is disposed of. */
class LineWriter implements AsyncDisposable {
  readonly origin: GridNode
  readonly file: string
  readonly acknowledged: string[] = []
  /** The error for each line that was refused. */
  readonly refused = new Map<string, string>()
  readonly #ended: Promise<void>
  #isStopped = false

  constructor(origin: GridNode, file: string, append: Append, pauseMs: number) {
    this.origin = origin
    this.file = file
    this.#ended = this.#run(append, pauseMs)
  }

  async untilNextLine(): Promise<void> {
    const count = this.acknowledged.length
    await until('a line is written', () => this.acknowledged.length > count, WAIT_MS).catch((cause: unknown) => {
      throw new Error(`${this.file} stopped growing; the last error was ${[...this.refused.values()].at(-1)}`, {
        cause,
      })
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    return this.#ended
  }

  async #run(append: Append, pauseMs: number): Promise<void> {
    for (let number = 1; !this.#isStopped; number++) {
      const line = `line ${number}\n`
      try {
        await append(this.file, line)
        this.acknowledged.push(line)
      } catch (error) {
        this.refused.set(line, String(error))
      }
      await sleep(pauseMs)
    }
  }
}
