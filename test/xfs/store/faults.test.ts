// @module-tag slow
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { asRoostError, pick, seededRng, type Rng } from '../../../overlay/index.ts'
import type { ObjectName } from '../../../xfs/protocol/index.ts'
import type { FileStore } from '../../../xfs/store/file-store.ts'
import { objectHash } from '../../../xfs/store/object-hash.ts'
import { openFileStore } from '../../../xfs/store/open-store.ts'
import { FaultyDisk, type Fault } from './faulty-disk.ts'

/** Runs every store operation with each disk step failing once, and with a crash after each step. */

const TEXTS = [
  'first',
  'second',
  'third',
  'in another volume',
  'damaged, and put again',
  'first+1',
  'first+1+2',
  'first+3',
]
const NAMES: readonly ObjectName[] = TEXTS.map((text, index) => ({
  volume: index === 3 ? 'other' : 'home',
  hash: objectHash(Buffer.from(text)),
}))

/** These tests open hundreds of databases, so use a RAM disk if there is one. */
const IN_MEMORY = '/dev/shm'

class Trial {
  readonly #root = mkdtempSync(join(existsSync(IN_MEMORY) ? IN_MEMORY : tmpdir(), 'roost-faults-'))
  readonly #rng: Rng
  readonly disk
  /** The objects that were acknowledged and have not been deleted since. */
  readonly acknowledged = new Set<ObjectName>()
  #store: FileStore | undefined
  readonly #oldIndex = join(this.#root, 'old-index')
  #nowMs = 1_000_000

  constructor(rng: Rng) {
    this.#rng = rng
    this.disk = new FaultyDisk(this.#root, rng)
  }

  async open(): Promise<FileStore> {
    const options = { directory: this.#root, capacityBytes: 1_000_000 }
    const random = (): number => this.#rng.real()
    return (this.#store = await openFileStore(options, { disk: this.disk, nowMs: () => this.#nowMs++, random }))
  }

  /** Runs the whole workload, continuing after failures, and returns the errors. */
  async run(): Promise<readonly unknown[]> {
    const errors: unknown[] = []
    const attempt = async (action: () => Promise<unknown>): Promise<void> => {
      await action().catch((thrown: unknown) => errors.push(thrown))
    }
    const put = (index: number, base?: ObjectName): Promise<void> =>
      attempt(async () => {
        await this.#store!.put(NAMES[index]!, Buffer.from(TEXTS[index]!), { base: base?.hash })
        this.acknowledged.add(NAMES[index]!)
      })
    await this.close()
    await attempt(() => this.open())
    if (this.#store === undefined) return errors
    await put(0)
    await Promise.all([put(1), put(2), put(3), put(4)])
    await put(0)
    await put(5, NAMES[0])
    cpSync(join(this.#root, 'index'), this.#oldIndex, { recursive: true, force: true })
    await put(6, NAMES[5])
    await put(7, NAMES[0])
    this.acknowledged.delete(NAMES[5]!)
    await attempt(() => this.#store!.delete(NAMES[5]!))
    this.acknowledged.delete(NAMES[1]!)
    await attempt(() => this.#store!.delete(NAMES[1]!))
    this.acknowledged.delete(NAMES[4]!)
    this.disk.damage(Buffer.from(TEXTS[4]!))
    await put(4)
    // Without compaction, the damaged copy stays on disk. Cover both cases.
    if (this.#rng.below(2) === 0) await attempt(() => this.#store!.compact())
    return errors
  }

  async close(): Promise<void> {
    await this.#store?.close()
    this.#store = undefined
  }

  /** Simulates a power failure and reopens the store. The index is not synced, so it may be stale or missing. */
  async losePower(): Promise<void> {
    await this.close()
    this.disk.losePower()
    await this.reopen(pick(['kept', 'old', 'lost'], this.#rng))
  }

  async reopen(index = 'kept'): Promise<void> {
    await this.close()
    if (index !== 'kept') rmSync(join(this.#root, 'index'), { recursive: true, force: true })
    if (index === 'old' && existsSync(this.#oldIndex))
      cpSync(this.#oldIndex, join(this.#root, 'index'), { recursive: true })
    await this.open()
    this.checkSpace()
  }

  checkSpace(): void {
    if (this.#store !== undefined) expect(this.#store.usage.usedBytes).toBe(this.disk.usedBytes)
  }

  /** Checks that acknowledged objects exist, that no others were invented, and that the object count is right. */
  async check(hint?: string): Promise<void> {
    const store = this.#store
    if (store === undefined) return
    const listed: string[] = []
    for (const volume of ['home', 'other'])
      for await (const name of store.names(volume)) {
        const bytes = await store.get(name).catch((thrown: unknown) => {
          expect(asRoostError(thrown).code).toMatch(/OBJECT_CORRUPT|OBJECT_NOT_FOUND/)
        })
        if (bytes !== undefined) listed.push(name.hash)
      }
    for (const name of this.acknowledged) expect(listed, hint).toContain(name.hash)
    expect(store.usage.objectsCount, hint).toBe(listed.length)
  }

  async end(): Promise<void> {
    await this.close()
    rmSync(this.#root, { recursive: true, force: true })
  }
}

/** Each seed makes different random choices at every step. More seeds take longer and find more bugs. */
const SEEDS_COUNT = Number(process.env['ROOST_FAULT_SEEDS'] ?? 1)

test('loses and invents no objects when any disk step fails', () =>
  atEachStep({ isLast: false }, async (trial, { isDone }) => {
    await trial.check()
    // A file that was deleted despite an error is still counted as used space.
    if (!isDone) trial.checkSpace()
    await trial.reopen()
  }))

test('loses and invents no objects when killed at any step', () =>
  atEachStep({ isLast: true }, (trial) => trial.reopen()))

test('loses and invents no objects when power fails at any step', () =>
  atEachStep({ isLast: true }, (trial) => trial.losePower()))

test('the checks catch a store that does not sync directories', async () => {
  const sync = vi.spyOn(FaultyDisk.prototype, 'sync').mockResolvedValue()
  onTestFinished(() => sync.mockRestore())
  await expect(atEachStep({ isLast: true }, (trial) => trial.losePower())).rejects.toThrow('to include')
})

async function atEachStep(
  { isLast }: Pick<Fault, 'isLast'>,
  recover: (trial: Trial, fault: Fault) => Promise<void>,
): Promise<void> {
  for (let seed = 1; seed <= SEEDS_COUNT; seed++)
    for (let atStep = 1, isOver = false; !isOver; atStep++) {
      const hint = `seed ${seed}, step ${atStep}`
      const rng = seededRng(1_000 * seed + atStep)
      const trial = new Trial(rng)
      // Clean up even if an assertion fails.
      onTestFinished(() => trial.end())
      const fault = { atStep, isLast, isDone: rng.below(2) === 0 }
      trial.disk.plan(fault)
      const errors = await trial.run()
      isOver = !trial.disk.endPlan()
      for (const error of errors) expect(asRoostError(error).code, hint).toBe('STORE_FAILED')
      await recover(trial, fault)
      await trial.check(hint)
      // The store must work normally afterwards, and new acknowledgements must be durable.
      expect(await trial.run(), hint).toEqual([])
      await trial.losePower()
      await trial.check(hint)
      await trial.end()
    }
}
