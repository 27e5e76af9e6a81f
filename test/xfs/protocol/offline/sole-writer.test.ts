// @module-tag slow
import { afterEach, expect, test, vi } from 'vitest'
import { VOLUME } from '../../../../sim/files/index.ts'
import { attestedOf } from '../../../../xfs/protocol/data/index.ts'
import { FILE_TYPE, type MountChange } from '../../../../xfs/protocol/index.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { NEVER, OfflineGrid, read, readAll, write } from './offline-grid.ts'

/** One machine's programs. Each step changes a file and reads it back, as a mount does. */
class Programs {
  /** What `/d` must contain. */
  readonly files: Record<string, string> = {}
  readonly #offline: OfflineGrid
  readonly #number: number
  #sequence = 0

  constructor(offline: OfflineGrid, number: number) {
    this.#offline = offline
    this.#number = number
  }

  get #daemon() {
    return this.#offline.at(this.#number)
  }

  async append(line: string): Promise<void> {
    if (!this.files['log']) await this.#create('log', line)
    else {
      const { inode: at, version: ifVersion } = (await this.#stat('/d/log'))!
      const contents = await this.#upload((await read(this.#daemon, '/d/log')) + line)
      await this.#send({ type: 'amend', place: { at, path: '' }, ...this.#now, ifVersion, keptBytes: 0, ...contents })
    }
    this.files['log'] = (this.files['log'] ?? '') + line
  }

  async saveByRename(text: string): Promise<void> {
    const temporary = `saved.${this.#sequence}`
    await this.#create(temporary, text)
    await this.#send({
      type: 'rename',
      isExclusive: false,
      from: await this.#name(temporary),
      to: await this.#name('saved'),
      ...this.#now,
    })
    this.files['saved'] = text
  }

  async createAndRemove(text: string): Promise<void> {
    const name = `scratch.${this.#sequence}`
    await this.#create(name, text)
    await this.#send({ type: 'remove', place: await this.#name(name), isDirectory: false, ...this.#now })
  }

  async put(text: string): Promise<void> {
    // A cut between the upload and the command fails the write, and changes nothing.
    await write(this.#daemon, '/d/put', text).catch(() => write(this.#daemon, '/d/put', text))
    this.files['put'] = text
  }

  get #now() {
    return { atMs: Math.floor(this.#daemon.runtime.wallMs) }
  }

  async #name(path: string) {
    return { at: (await this.#stat('/d'))!.inode, path }
  }

  async #create(name: string, text: string): Promise<void> {
    const [place, contents] = [await this.#name(name), await this.#upload(text)]
    await this.#send({ type: 'create', place, mode: FILE_TYPE.file | 0o666, ...this.#now, contents })
  }

  async #upload(text: string) {
    const { writer, volume, parts } = this.#daemon
    const options = { path: '#1', offers: await parts.stores.offers(), signal: NEVER }
    const stored = await writer.settle([await writer.begin(volume, new TextEncoder().encode(text), options)])
    return { pieces: [0], ...attestedOf(stored), sizeBytes: text.length, untilMs: 2 ** 50, metadata: {} }
  }

  async #sender() {
    return { volume: (await this.#daemon.volume.known()).id, mount: 1 }
  }

  async #stat(path: string) {
    const view = { type: 'mount-view', ...(await this.#sender()), place: { path }, aspect: { type: 'stat' } } as const
    return (await this.#daemon.volume.query('mount-view', view)).stat
  }

  async #send(change: MountChange): Promise<void> {
    const batch = { ...(await this.#sender()), sequence: ++this.#sequence, changes: [change] }
    const { outcomes } = await this.#daemon.volume.execute('mount-outcomes', { type: 'mount-batch', ...batch })
    expect(outcomes).toEqual([expect.any(Number)])
  }
}

/** Runs `cut` when a machine sends its `count`th command of one of these types to the grid. */
function onCommand(offline: OfflineGrid, number: number, types: string[], count: number, cut: () => void): void {
  const live = offline.at(number).volumes.of(VOLUME)
  const execute = live.execute.bind(live)
  const spy = vi.spyOn(live, 'execute').mockImplementation((type, command, signal) => {
    if (types.includes(command.type) && --count === 0) {
      spy.mockRestore()
      cut()
    }
    return execute(type, command, signal)
  })
}

afterEach(() => void vi.restoreAllMocks())

const STEPS = ['append', 'saveByRename', 'createAndRemove', 'put'] as const

async function round(programs: Programs, text: string): Promise<void> {
  for (const step of STEPS) await programs[step](text)
}

async function expectOnly(offline: OfflineGrid, number: number, { files }: Programs, label: string): Promise<void> {
  await offline.heal()
  expect(await offline.run(() => readAll(offline.at(2))), label).toEqual(files)
  expect(offline.at(number).offline.report(), label).toEqual([])
}

// Machine 0 leads the catalog, so it logs its command even if no other replica does. A round has 6 commands.
test.for([
  ['leader', 0],
  ['follower', 1],
] as const)('a sole writer on a %s gets no conflict, whichever command is under way at the cut', async ([, number]) => {
  for (const seed of seedsFrom(1, 1, 20))
    for (let count = 1; count <= 6; count++)
      for (const isReceived of [true, false]) {
        const offline = await OfflineGrid.start(seed)
        const { network } = offline.simulation
        const [programs, self] = [new Programs(offline, number), offline.idOf(number)]
        await offline.run(() => round(programs, '1 '))
        onCommand(offline, number, ['mount-batch', 'write'], count, () => {
          if (isReceived) for (const id of offline.grid.ids) network.cut(id, self)
          else network.partition([[self]])
          offline.simulation.act(500, () => network.partition([[self]]))
        })
        await offline.run(() => round(programs, '2 '))
        await offline.simulation.run(15_000)
        if (count % 2 === seed % 2) await offline.reboot(number)
        await offline.run(async () => {
          await round(programs, '3 ')
          network.heal()
          for (let line = 4; offline.at(number).offline.hasBranch(VOLUME); line++) {
            await round(programs, `${line} `)
            await offline.at(number).sleep(100)
          }
          await round(programs, 'end')
        })
        await expectOnly(offline, number, programs, `seed ${seed}, command ${count}, received: ${isReceived}`)
      }
})

test.for([1, 2, 3])('a sole writer gets no conflict if a cut and a restart interrupt merge step %i', async (count) => {
  const offline = await OfflineGrid.start(1)
  const { network } = offline.simulation
  const programs = new Programs(offline, 1)
  await offline.run(() => round(programs, '1 '))
  await offline.isolate(1)
  await offline.run(() => round(programs, '2 '))
  let isCut = false
  onCommand(offline, 1, ['merge'], count, () => {
    for (const id of offline.grid.ids) network.cut(id, offline.idOf(1))
    isCut = true
  })
  network.heal()
  expect(await offline.simulation.until(() => isCut, 60_000)).toBe(true)
  await offline.isolate(1)
  await offline.reboot(1)
  await offline.run(() => round(programs, '3 '))
  await expectOnly(offline, 1, programs, `step ${count}`)
})
