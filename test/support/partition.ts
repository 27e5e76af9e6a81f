import { setTimeout as sleep } from 'node:timers/promises'
import { InternetGrid, namesOf, type NamespacedMember } from './internet-grid.ts'
import { until } from './machine.ts'
import { AppendHistory } from './append-history.ts'

/** Results of a partition run. `faults` is empty if the run passed. */
export interface PartitionReport {
  readonly daemonsCount: number
  readonly cutMs: number
  /**
   * Time from the partition until each half declared the other dead. `wholeMs` and `answeredMs` are the times from
   * healing until member lists and query results were complete again.
   */
  readonly partedMs: number
  readonly wholeMs: number
  readonly answeredMs: number
  /** Number of writes that the replica group acknowledged. */
  readonly acknowledgedCount: number
  readonly jobsCount: number
  readonly faults: readonly string[]
}

export interface PartitionOptions {
  /** Number of daemons in each half, at least 3. */
  readonly halfCount: number
  readonly cutMs: number
  readonly say?: (line: string) => void
}

/** Catches a grid that never recovers. The report gives the time that it took. */
const HANG_MS = 90_000
/** The cut lasts until this much work is done, however slow the machine is. */
const WRITES_COUNT_MIN = 11
const JOBS_COUNT_MIN = 3
/** Command timeout on the majority side. `REFUSED_MS` is the timeout on the minority side. */
const COMMAND_MS = 10_000
const REFUSED_MS = 3_000
const PAUSE_MS = 1_000

/**
 * Partitions a grid of real daemons into two halves. Each half must keep answering queries and running jobs on its own
 * nodes. A five-member replica group must commit on the side with three members and refuse requests on the other. After
 * healing, membership must converge, and the group must have one history with all acknowledged writes in order.
 */
export async function partition(options: PartitionOptions): Promise<PartitionReport> {
  const grid = await InternetGrid.of(2 * options.halfCount)
  try {
    return await new Partition(grid, options).run()
  } finally {
    await grid.end()
  }
}

class Partition {
  readonly #grid: InternetGrid
  readonly #options: PartitionOptions
  readonly #halves: readonly [readonly NamespacedMember[], readonly NamespacedMember[]]
  readonly #faults: string[] = []
  readonly #history = new AppendHistory()
  #jobsCount = 0

  constructor(grid: InternetGrid, options: PartitionOptions) {
    this.#grid = grid
    this.#options = options
    const { members } = grid
    this.#halves = [members.slice(0, options.halfCount), members.slice(options.halfCount)]
  }

  async run(): Promise<PartitionReport> {
    const [one, other] = this.#halves
    const { internet, members } = this.#grid
    await this.#makeGroup([...one.slice(0, 3), ...other.slice(0, 2)])
    await this.#append(one[0]!, 'before')

    this.#say(`${members.length} daemons joined; partitioning`)
    const cutAtMs = performance.now()
    const end = cutAtMs + this.#options.cutMs
    internet.cut(
      one.map(({ host }) => host),
      other.map(({ host }) => host),
    )
    const parted = this.#halves.map((half) =>
      until('each half lists only its own members', () => this.#grid.agree(half), 60_000),
    )
    await Promise.all(parted)
    const partedMs = performance.now() - cutAtMs
    this.#say(`partition detected after ${seconds(partedMs)}`)
    await Promise.all([
      ...this.#halves.map((half) => this.#work(half, end)),
      this.#commit(end),
      this.#checkMinority(end),
    ])

    internet.heal()
    const healedAtMs = performance.now()
    this.#say('healed')
    const wholeMs = await this.#untilOf('membership converges', healedAtMs, () => this.#grid.isConverged())
    const answeredMs = await this.#untilOf('queries return all nodes', healedAtMs, () => this.#grid.queriesFindAll())
    await this.#compareHistories()
    return {
      daemonsCount: members.length,
      cutMs: this.#options.cutMs,
      partedMs: Math.round(partedMs),
      wholeMs,
      answeredMs,
      acknowledgedCount: this.#history.acknowledged.length,
      jobsCount: this.#jobsCount,
      faults: this.#faults,
    }
  }

  async #makeGroup(members: readonly NamespacedMember[]): Promise<void> {
    const [first] = members
    await first!.machine.ask('/notes/create', { name: 'cut', members: members.map(({ id }) => id) })
    await until('all five are voters', async () => {
      const { groups } = await first!.machine.ask('/notes/list', {})
      return groups[0]?.configuration.voters.length === members.length
    })
  }

  /** Runs queries and jobs in one half. */
  async #work(half: readonly NamespacedMember[], untilMs: number): Promise<void> {
    for (let turn = 0; performance.now() < untilMs || turn < JOBS_COUNT_MIN; turn++) {
      const member = half[turn % half.length]!
      // A query may omit a node that answers late, but must never return one from the other half.
      await until(`${member.name} finds its half`, async () => {
        const found = await this.#grid.found(member)
        if (found.some((name) => !namesOf(half).includes(name))) this.#fault(`${member.name} found ${found.join(' ')}`)
        return found.length >= half.length
      })
      const { status, stderr } = await member.machine.run('run', '--', 'true')
      this.#jobsCount++
      if (status !== 0) this.#fault(`a job at ${member.name} exited with status ${status}: ${stderr}`)
      await sleep(PAUSE_MS)
    }
  }

  async #commit(untilMs: number): Promise<void> {
    const [half] = this.#halves
    for (let turn = 0; performance.now() < untilMs || turn < WRITES_COUNT_MIN; turn++) {
      await this.#append(half[turn % half.length]!, `${turn}`)
      await sleep(PAUSE_MS)
    }
  }

  /** Writes until the group acknowledges. Each attempt has its own word, since one that timed out may still be applied. */
  async #append({ name, machine }: NamespacedMember, text: string): Promise<void> {
    let attempt = 0
    await until(`the group accepts a write from ${name}`, async () => {
      const word = `${text}.${attempt++}`
      const command = { type: 'append', key: 'k', text: `${word} ` }
      const reply = await machine.ask('/notes/execute', { name: 'cut', command, timeoutMs: COMMAND_MS })
      if (reply.text !== undefined) this.#history.acknowledged.push(word)
      else if (reply.code !== 'GROUP_UNREACHABLE') this.#fault(`write ${word} from ${name}: ${JSON.stringify(reply)}`)
      else if (!reply.certain) this.#history.addUncertain(word)
      return reply.text !== undefined
    })
  }

  /** Checks that reads and writes on the minority side fail with `GROUP_UNREACHABLE`. */
  async #checkMinority(untilMs: number): Promise<void> {
    const [, half] = this.#halves
    for (let turn = 0; turn === 0 || performance.now() + REFUSED_MS < untilMs; turn++) {
      const { name, machine } = half[turn % half.length]!
      const command = { type: 'put', key: 'lost', text: 'lost' }
      const asked = { name: 'cut', timeoutMs: REFUSED_MS }
      const wrote = await machine.ask('/notes/execute', { ...asked, command })
      const read = await machine.ask('/notes/read', { ...asked, key: 'k' })
      for (const { code, text } of [wrote, read])
        if (code !== 'GROUP_UNREACHABLE') this.#fault(`the group answered ${name} in the minority: ${code ?? text}`)
      await sleep(PAUSE_MS)
    }
  }

  async #compareHistories(): Promise<void> {
    await this.#append(this.#halves[1][0]!, 'after')
    let previous = ''
    for (const { name, machine } of this.#grid.members) {
      const { text } = await machine.ask('/notes/read', { name: 'cut', key: 'k', timeoutMs: HANG_MS / 2 })
      if (text?.startsWith(previous) && this.#history.allows(text.trim().split(' '))) previous = text
      else this.#fault(`${name} read ${text}; acknowledged: ${this.#history.acknowledged.join(' ')}`)
    }
    await until('all members have the same applied index', async () => {
      const lists = await Promise.all(this.#grid.members.map(({ machine }) => machine.ask('/notes/list', {})))
      const indices = lists.flatMap(({ groups }) => groups.map(({ appliedIndex }: any) => appliedIndex))
      return indices.length === 5 && new Set(indices).size === 1
    })
  }

  async #untilOf(what: string, sinceMs: number, holds: () => Promise<boolean>): Promise<number> {
    await until(what, holds, HANG_MS)
    const tookMs = Math.round(performance.now() - sinceMs)
    this.#say(`${what} after ${seconds(tookMs)}`)
    return tookMs
  }

  #fault(text: string): void {
    this.#say(`fault: ${text}`)
    this.#faults.push(text)
  }

  #say(line: string): void {
    this.#options.say?.(line)
  }
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`
}
