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

/** Everything that a store does to its disk, with each step of it failing once and each being the last before a crash. */

const TEXTS = ['first', 'second', 'third', 'in another volume', 'damaged, and put again']
const NAMES: readonly ObjectName[] = TEXTS.map((text, index) => ({
  volume: index === 3 ? 'other' : 'home',
  hash: objectHash(Buffer.from(text)),
}))

/** Some hundred databases are opened; where they lie is not what is tested. */
const IN_MEMORY = '/dev/shm'

class Trial {
  readonly #root = mkdtempSync(join(existsSync(IN_MEMORY) ? IN_MEMORY : tmpdir(), 'roost-faults-'))
  readonly #rng: Rng
  readonly disk
  /** Objects that were acknowledged, and not since asked to be deleted. */
  readonly promised = new Set<ObjectName>()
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

  /** Does all that there is to be done, whatever of it fails, and gives the errors. */
  async run(): Promise<readonly unknown[]> {
    const errors: unknown[] = []
    const attempt = async (action: () => Promise<unknown>): Promise<void> => {
      await action().catch((thrown: unknown) => errors.push(thrown))
    }
    const put = (index: number): Promise<void> =>
      attempt(async () => {
        await this.#store!.put(NAMES[index]!, Buffer.from(TEXTS[index]!))
        this.promised.add(NAMES[index]!)
      })
    await this.close()
    await attempt(() => this.open())
    if (this.#store === undefined) return errors
    await put(0)
    await Promise.all([put(1), put(2), put(3), put(4)])
    await put(0)
    cpSync(join(this.#root, 'index'), this.#oldIndex, { recursive: true, force: true })
    this.promised.delete(NAMES[1]!)
    await attempt(() => this.#store!.delete(NAMES[1]!))
    this.promised.delete(NAMES[4]!)
    this.disk.damage(Buffer.from(TEXTS[4]!))
    await put(4)
    // What was damaged is still on the disk otherwise.
    if (this.#rng.below(2) === 0) await attempt(() => this.#store!.compact())
    return errors
  }

  async close(): Promise<void> {
    await this.#store?.close()
    this.#store = undefined
  }

  /** And opens it again. The index is not synced: it may be as it was before, or gone. */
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

  /** What was acknowledged is there, nothing is there that never was put, and the books are right. */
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
    for (const name of this.promised) expect(listed, hint).toContain(name.hash)
    expect(store.usage.objectsCount, hint).toBe(listed.length)
  }

  async end(): Promise<void> {
    await this.close()
    rmSync(this.#root, { recursive: true, force: true })
  }
}

/** What is left to chance at a step differs by seed: more of them take longer, and find more. */
const SEEDS_COUNT = Number(process.env['ROOST_FAULT_SEEDS'] ?? 1)

test('each step of a store fails once, and nothing is lost or invented', () =>
  atEachStep({ isLast: false }, async (trial, { isDone }) => {
    await trial.check()
    // A file that is gone though it was said not to be goes on being counted.
    if (!isDone) trial.checkSpace()
    await trial.reopen()
  }))

test('a store is killed at each step, and nothing is lost or invented', () =>
  atEachStep({ isLast: true }, (trial) => trial.reopen()))

test('the power is lost at each step, and nothing is lost or invented', () =>
  atEachStep({ isLast: true }, (trial) => trial.losePower()))

test('it is found out when directories are not synced', async () => {
  const sync = vi.spyOn(FaultyDisk.prototype, 'sync').mockResolvedValue()
  onTestFinished(() => sync.mockRestore())
  await expect(atEachStep({ isLast: true }, (trial) => trial.losePower())).rejects.toThrow('to include')
})

async function atEachStep(
  { isLast }: Pick<Fault, 'isLast'>,
  goOn: (trial: Trial, fault: Fault) => Promise<void>,
): Promise<void> {
  for (let seed = 1; seed <= SEEDS_COUNT; seed++)
    for (let atStep = 1, isOver = false; !isOver; atStep++) {
      const hint = `seed ${seed}, step ${atStep}`
      const rng = seededRng(1_000 * seed + atStep)
      const trial = new Trial(rng)
      // Where it does not come to its end.
      onTestFinished(() => trial.end())
      const fault = { atStep, isLast, isDone: rng.below(2) === 0 }
      trial.disk.plan(fault)
      const errors = await trial.run()
      isOver = !trial.disk.endPlan()
      for (const error of errors) expect(asRoostError(error).code, hint).toBe('STORE_FAILED')
      await goOn(trial, fault)
      await trial.check(hint)
      // It goes on as if nothing had been, and what is acknowledged now is there for good.
      expect(await trial.run(), hint).toEqual([])
      await trial.losePower()
      await trial.check(hint)
      await trial.end()
    }
}
