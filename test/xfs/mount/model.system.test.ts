import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { seededRng, shuffle, type Rng } from '../../../overlay/index.ts'
import { mountProblem } from '../../../xfs/mount/control/index.ts'
import { until } from '../../support/machine.ts'
import { SEED, sweep } from '../../support/seed.ts'
import { ModelGrid, type Client } from './model-grid.ts'

/**
 * The CLI, two mounts, S3 and HTTP use the same files at once, in rounds with one fault each. Every read must be
 * something that was written and not yet superseded, and every acknowledged write must be there at the end. A write
 * that fails may take effect at any later time. The seed fixes the operations and faults, but not their timing.
 * `ROOST_MODEL_SEEDS` sets the number of seeds.
 */

const SEEDS_COUNT = Number(process.env['ROOST_MODEL_SEEDS'] ?? sweep(1, 10))
const FAULTS = [
  'none',
  'full quota',
  'killed mount',
  'killed daemon',
  'corrupt copies',
  'damaged file',
  'refused save',
] as const
const [WORKERS_COUNT, STEPS_COUNT] = [3, 5]
const MIB = 2 ** 20
const SIZES = [20, 300, 5_000, 70_000, MIB + 4_321]
const DOCUMENTS = ['one', 'two']
const SLOT_BYTES = 100

const pick = <Item>(items: readonly Item[], rng: Rng): Item => items[rng.below(items.length)]!

type Fault = (typeof FAULTS)[number]

/** An operation on the logical clock. `end` is infinite unless it was acknowledged. */
interface Event {
  readonly by: string
  readonly path: string
  readonly start: number
  end: number
  bytes: Buffer
}

/** Documents are replaced whole. Each append to `log` and each slot in `slots` is filled with a byte of its own. */
class Run {
  readonly #grid: ModelGrid
  readonly #volume: string
  readonly #clients: readonly Client[]
  readonly #rng: Rng
  readonly #writes: Event[] = []
  readonly #reads: Event[] = []
  readonly #trees = new Map<string, string>()
  #clock = 0

  constructor(grid: ModelGrid, seed: number) {
    this.#grid = grid
    this.#volume = `model-${seed}`
    this.#clients = grid.clientsOf(this.#volume)
    this.#rng = seededRng(seed)
  }

  async play(): Promise<void> {
    await this.#grid.sh(`fs mk ${this.#volume} --quota 100GiB`)
    await this.#grid.mountMissing(this.#volume)
    await this.#grid.sh(`touch m1/log; truncate -s ${256 * SLOT_BYTES} m1/slots`)
    for (const path of DOCUMENTS) await this.#replace(this.#http, path, 3 * MIB)
    await this.#readAcrossReplacement(this.#rng)
    for (const fault of shuffle([...FAULTS], this.#rng)) await this.#round(fault)
    await Promise.all(
      this.#clients.map(async (client) => {
        for (const path of [...DOCUMENTS, 'log', 'slots']) await this.#read(client, path)
      }),
    )
    const log = await this.#http.read('log')
    for (const read of this.#reads) this.#check(read, log)
    for (const [name, text] of this.#trees) expect(String(await this.#grid.sh(`cat m2/${name}/*`))).toBe(text)
  }

  get #http(): Client {
    return this.#clients.at(-1)!
  }

  async #round(fault: Fault): Promise<void> {
    const [grid, volume, rng] = [this.#grid, this.#volume, this.#rng]
    if (fault === 'full quota') {
      const usedBytes = Number(await grid.sh('sleep 1; df -B1 --output=used m1 | tail -1'))
      await grid.sh(`fs policy ${volume} --quota ${usedBytes + rng.below(80_000)}B`)
    }
    // Every chunk keeps a good copy on another store.
    if (fault === 'corrupt copies') expect(grid.corrupt(3, `${volume} document`)).toBeGreaterThan(0)
    const errors: string[] = []
    const work = async (own: Rng): Promise<void> => {
      for (let step = 0; step < STEPS_COUNT; step++)
        await this.#step(seededRng(own.below(2 ** 30))).catch((error) => errors.push(`${error.code} ${error.message}`))
    }
    await Promise.all([
      ...Array.from({ length: WORKERS_COUNT }, () => work(seededRng(rng.below(2 ** 30)))),
      this.#inject(fault),
    ])
    await grid.mountMissing(volume)
    if (fault === 'full quota') await grid.sh(`fs policy ${volume} --quota 100GiB`)
    // A full quota must not show up only in `close`. S3 and HTTP can hang up on a body that they refuse.
    const isExpected = (error: string): boolean =>
      fault.startsWith('killed') || (fault === 'full quota' && /quota|EPIPE/i.test(error) && !error.includes('closing'))
    expect(
      errors.filter((error) => !isExpected(error)),
      fault,
    ).toEqual([])
  }

  async #inject(fault: Fault): Promise<void> {
    const [grid, volume, rng] = [this.#grid, this.#volume, this.#rng]
    const number = 1 + rng.below(2)
    await sleep(rng.below(1_000))
    if (fault === 'damaged file') {
      await this.#http.replace('victim', Buffer.from(`${volume} victim`))
      for (const store of [1, 2, 3]) grid.corrupt(store, `${volume} victim`)
      for (const client of this.#clients) await expect(client.read('victim'), client.name).rejects.toThrow()
      await expect(grid.sh(`echo more >>m${number}/victim`)).rejects.toThrow('Input/output error')
    } else if (fault === 'refused save') {
      const refuse = pick([`fs rm ${volume}:/doomed`, `echo newer | fs put - ${volume}:/doomed`], rng)
      await grid.sh(`echo old >m${number}/doomed; exec 3<>m${number}/doomed; ${refuse}
        if echo ${volume} accepted >&3; then grep -rq '${volume} accepted' .local/state/roost/recovered; fi`)
    } else if (fault.startsWith('killed')) {
      const name = await this.#writeTree(number)
      if (fault === 'killed mount' || rng.below(2) === 0) grid.killMount(number)
      if (fault === 'killed daemon') await grid.live.kill(number).then(() => grid.live.restart(number))
      await until(`${name} is saved without a new mount`, async () => {
        const output = await grid.sh(`cat m${3 - number}/${name}/*`).catch(() => '')
        return String(output) === this.#trees.get(name)
      })
      await grid.live.waitForStores()
    }
  }

  #step(rng: Rng): Promise<unknown> {
    const [sizeBytes, document] = [pick(SIZES, rng), pick(DOCUMENTS, rng)]
    const able = (method: keyof Client): Client =>
      pick(
        this.#clients.filter((client) => client[method]),
        rng,
      )
    const byte = this.#writes.length + 1
    const append = (client: Client): Promise<void> =>
      this.#write(client, 'log', Buffer.alloc(sizeBytes, byte), (bytes) => client.append!('log', bytes))
    const overwrite = (client: Client): Promise<void> =>
      this.#write(client, 'slots', Buffer.alloc(SLOT_BYTES, byte), (bytes) =>
        client.overwrite!('slots', byte * SLOT_BYTES, bytes),
      )
    const steps = [
      () => this.#replace(able('replace'), document, sizeBytes),
      () => this.#read(able('read'), document),
      () => this.#read(able('read'), pick(['log', 'log', 'slots'], rng)),
      () => append(able('append')),
      () => append(this.#clients[rng.below(2)]!),
      () => overwrite(able('overwrite')),
      () => overwrite(this.#grid.mappingOf(1 + rng.below(2))),
      () => (rng.below(3) === 0 ? this.#writeTree(1 + rng.below(2)) : this.#readAcrossReplacement(rng)),
    ]
    return pick(steps, rng)()
  }

  #replace(client: Client, path: string, sizeBytes: number): Promise<void> {
    const contents = Buffer.alloc(sizeBytes, `${this.#writes.length} ${this.#volume} document;`)
    return this.#write(client, path, contents, (bytes) => client.replace(path, bytes))
  }

  async #write(
    { name }: Client,
    path: string,
    bytes: Buffer,
    send: (bytes: Buffer) => Promise<unknown>,
  ): Promise<void> {
    const event = { by: name, path, bytes, start: ++this.#clock, end: Infinity }
    this.#writes.push(event)
    await send(bytes)
    event.end = ++this.#clock
  }

  async #read({ name, read }: Pick<Client, 'name' | 'read'>, path: string): Promise<void> {
    this.#reads.push({ by: name, path, start: ++this.#clock, bytes: await read(path), end: ++this.#clock })
  }

  /** Reads a document's start, has it replaced and reread through the same mount, and then reads the rest. */
  #readAcrossReplacement(rng: Rng): Promise<void> {
    const [mount, writer] = [this.#clients[rng.below(2)]!, pick(this.#clients, rng)]
    const read = async (path: string): Promise<Buffer> => {
      const { child, output } = this.#grid.spawn(`exec 3<${mount.name}/${path}; head -c 9 <&3; cat; cat <&3`)
      try {
        await Promise.race([once(child.stdout, 'readable'), output])
        await this.#replace(writer, path, pick(SIZES, rng))
        await this.#read(mount, path)
      } finally {
        child.stdin.end()
      }
      return output
    }
    return this.#read({ name: `${mount.name}, slowly`, read }, pick(DOCUMENTS, rng))
  }

  async #writeTree(number: number): Promise<string> {
    const name = `tree-${++this.#clock}`
    const script = `mkdir m${number}/${name}; for n in {10..19}; do echo ${name} $n | tee m${number}/${name}/$n; done`
    this.#trees.set(name, String(await this.#grid.sh(script)))
    return name
  }

  #check({ by, path, start, end, bytes }: Event, finalLog: Buffer): void {
    const label = `${path}, read by ${by} at ${start}`
    const begun = this.#writes.filter((write) => write.path === path && write.start < end)
    if (DOCUMENTS.includes(path)) {
      const current = begun.filter((write) => !begun.some((later) => write.end < later.start && later.end < start))
      const isCurrent = current.some((write) => write.bytes.equals(bytes))
      return expect(isCurrent, `${label}: ${bytes.length} bytes, "${bytes.subarray(0, 9)}"`).toBe(true)
    }
    if (path === 'log') expect(bytes.equals(finalLog.subarray(0, bytes.length)), `${label} is a prefix`).toBe(true)
    const counts = new Uint32Array(256)
    for (let at = 0; at < bytes.length; at++) counts[bytes[at]!]!++
    for (const write of begun) {
      const [byte, { length }] = [write.bytes[0]!, write.bytes]
      const what = `${label}: write ${byte} by ${write.by}`
      expect(counts[byte], what).toBeLessThanOrEqual(length)
      if (write.end < start) {
        expect(counts[byte], what).toBe(length)
        if (length < MIB) expect(bytes.lastIndexOf(byte) - bytes.indexOf(byte) + 1, what).toBe(length)
        if (path === 'slots') expect(bytes.indexOf(byte), what).toBe(byte * SLOT_BYTES)
      }
      counts[byte] = 0
    }
    expect(counts.subarray(path === 'slots' ? 1 : 0).some(Boolean), `${label} has unwritten bytes`).toBe(false)
  }
}

describe.skipIf(mountProblem() !== undefined)('all ways into a volume', () => {
  let grid: ModelGrid

  beforeAll(async () => {
    grid = await ModelGrid.start()
    await Promise.all([grid.live.waitForStores(), grid.serveS3()])
  })
  afterEach(() => grid.endMounts())
  afterAll(() => grid.live.end())

  test.each(Array.from({ length: SEEDS_COUNT }, (_, at) => SEED + at))(
    'match the model with seed %i',
    (seed) => new Run(grid, seed).play(),
    600_000,
  )
})
