import { execFileSync } from 'node:child_process'
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { until } from '../support/machine.ts'
import { TestInternet, type Route, type TestHost } from '../support/namespaces.ts'
import { Marks } from './marks.ts'
import { Member, VOLUME } from './member.ts'
import { insist } from './patience.ts'
import type { Shape } from './plan.ts'

const REPLICAS_COUNT = 3

/** The machines under test. They share a volume, which the first member owns and the first two have mounted. */
export class Grid {
  readonly members: readonly Member[]
  readonly mounters: readonly [Member, Member]
  readonly admin: Member
  /** The member who has quotas. */
  readonly limited: Member
  readonly marks = new Marks()
  /** Whether a fault has made the shared volume refuse data. */
  wasFull = false
  readonly #internet = new TestInternet()
  readonly #shape: Shape
  readonly #cuts = new Set<readonly Route[]>()

  constructor(shape: Shape, build: string) {
    this.#shape = shape
    this.members = Array.from(
      { length: shape.machinesCount },
      (_, index) => new Member(index + 1, this.#internet.publicHost(), build),
    )
    this.admin = this.members[0]!
    this.mounters = [this.admin, this.members[1]!]
    this.limited = this.members.at(-1)!
  }

  async start(): Promise<void> {
    const { admin, members } = this
    await Promise.all(members.map((member) => member.boot()))
    await admin.start()
    await Promise.all(
      members.map(async (member) => {
        if (member !== admin) await member.start({ ticket: /roost1-\S+/.exec(await admin.roost('invite'))![0] })
        await member.roost('node', 'share', this.marks.directory, '--write')
        if (this.#shape.hasServer)
          await member.call('PUT', '/node/availability', { setting: member === admin ? 'always' : 'sometimes' })
      }),
    )
    await this.settle()
    await admin.call('POST', '/volumes', { name: VOLUME })
    await admin.call('POST', `/xfs/volumes/${VOLUME}/changes`, { type: 'set', path: '/', mode: 0o777 })
    for (const member of members) await insist(() => member.call('GET', `/xfs/volumes/${VOLUME}`))
    await Promise.all(this.mounters.map((member) => member.mount()))
  }

  othersThan(member: Member): Member[] {
    return this.members.filter((other) => other !== member)
  }

  /** Drops the traffic on these routes, and returns the function that restores it. */
  cut(routes: readonly Route[]): () => void {
    this.#internet.drop([...this.#cuts.add(routes)].flat())
    return () => {
      this.#cuts.delete(routes)
      this.#internet.drop([...this.#cuts].flat())
    }
  }

  /** Waits until all machines see each other, and every replica group has a leader and its usual voters. */
  settle(): Promise<void> {
    return insist(async () => {
      for (const member of this.members) {
        const { alive } = (await member.call('GET', '/status')).nodes
        if (alive !== this.members.length) throw new Error(`${member.name} sees ${alive} machines`)
        const { replicas } = await member.call('POST', '/node/replicas', {})
        const weak = replicas.find((replica: Replica) => replica.state === 'leader' && !this.#isWhole(member, replica))
        if (weak) throw new Error(`${member.name} leads an incomplete group: ${JSON.stringify(weak)}`)
      }
      const { groups } = await this.admin.call('GET', '/vo/recovery')
      if (groups.length > 0) throw new Error(`groups have no quorum: ${JSON.stringify(groups)}`)
    })
  }

  saveLogs(directory: string): void {
    cpSync(this.marks.directory, join(directory, 'marks'), { recursive: true })
    for (const { name, machine } of this.members)
      for (const file of globSync(['data/*.log*', '.local/state/roost/*.log', 'run-*'], { cwd: machine.home }))
        cpSync(join(machine.home, file), join(directory, name, basename(file)))
  }

  async end(): Promise<void> {
    for (const { name, host } of this.members)
      await until(`${name} has no processes`, () => killProcessesOn(host) === 0)
    for (const { machine } of this.members) await machine.end()
    this.marks.remove()
    this.#internet.end()
  }

  #isWhole(leader: Member, { voters, learners }: Replica): boolean {
    if (this.members.length === 2) return voters.length + learners.length === 2
    if (!this.#shape.hasServer) return voters.length >= REPLICAS_COUNT
    return leader === this.admin && voters.length === 1 && learners.length >= REPLICAS_COUNT - 1
  }
}

interface Replica {
  readonly state: string
  readonly voters: readonly string[]
  readonly learners: readonly string[]
}

/** Lists the processes in a host's namespace and their descendants, which may have left it. */
export function processesOn({ through }: TestHost): Set<number> {
  const linesOf = (program: string, ...args: string[]): string[] =>
    execFileSync(program, args, { encoding: 'utf8' }).split('\n').filter(Boolean)
  const pids = new Set(linesOf('ip', 'netns', 'pids', through.at(-1)!).map(Number))
  const family = linesOf('ps', '-eo', 'pid=,ppid=').map((line) => line.trim().split(/ +/).map(Number))
  for (const pid of pids) for (const [child, parent] of family) if (parent === pid) pids.add(child!)
  return pids
}

/** Kills a host's processes, and returns their number. */
function killProcessesOn(host: TestHost): number {
  const pids = processesOn(host)
  for (const pid of pids) {
    try {
      const group = /:freezer:(.*roost-units.*)/.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1]
      process.kill(pid, 'SIGKILL')
      // A process in a frozen cgroup of version 1 dies only when it is thawed.
      if (group) writeFileSync(`/sys/fs/cgroup/freezer${group}/freezer.state`, 'THAWED')
    } catch {
      // The process has already exited.
    }
  }
  return pids.size
}
