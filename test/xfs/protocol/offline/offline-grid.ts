import type { PeerId } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { FilesGrid, VOLUME, type FileDaemon } from '../../../../sim/files/index.ts'
import type { Conflict, VolumePolicy } from '../../../../xfs/protocol/index.ts'

const BOUND_MS = 30 * 60_000
export const NEVER = new AbortController().signal

async function* bodyOf(text: string): AsyncGenerator<Uint8Array> {
  yield new TextEncoder().encode(text)
}

export function write({ writer, volume }: FileDaemon, path: string, text: string): Promise<unknown> {
  return writer.write(volume, path, bodyOf(text), { mode: 0o666, signal: NEVER })
}

export function append({ handles, volume }: FileDaemon, path: string, text: string): Promise<unknown> {
  return handles.append(volume, path, bodyOf(text), { mode: 0o666, signal: NEVER })
}

export async function read({ reader, volume }: FileDaemon, path: string): Promise<string> {
  const file = await reader.open(volume, path)
  return file.entry.sizeBytes === 0 ? '' : new TextDecoder().decode(await file.chunk(0, NEVER))
}

/** Returns the contents of the files in `/d`, by name. */
export async function readAll(daemon: FileDaemon): Promise<Record<string, string>> {
  const { names } = await daemon.volume.query('names', { type: 'names', place: { path: '/d' }, after: '' })
  const files: Record<string, string> = {}
  for (const name of names) files[name] = await read(daemon, `/d/${name}`)
  return files
}

/** Three equal machines, and a volume with the directory `/d` that allows offline work. The first machine owns it. */
export class OfflineGrid {
  readonly simulation: Simulation
  readonly grid: FilesGrid

  private constructor(seed: number, key?: Uint8Array) {
    this.simulation = new Simulation({ seed })
    this.grid = new FilesGrid(this.simulation, 3, { key })
  }

  static async start(seed: number, policy: Partial<VolumePolicy> = {}, key?: Uint8Array): Promise<OfflineGrid> {
    const offline = new OfflineGrid(seed, key)
    await offline.simulation.run(5_000)
    const { volumes, member, volume } = offline.at(0)
    const replication = { copiesCount: 3, quorumCount: 2 }
    await offline.run(async () => {
      const chosen = { ...replication, goal: replication, isQuorumAuto: true, allowsOffline: true, ...policy }
      await volumes.make(VOLUME, member, { ...chosen, isShared: true })
      await volume.execute('entry', { type: 'make-directory', place: { path: '/d' }, mode: 0o777 })
    })
    await offline.simulation.run(5_000)
    return offline
  }

  idOf(number: number): PeerId {
    return this.grid.ids[number]!
  }

  at(number: number): FileDaemon {
    return this.grid.machines.get(this.idOf(number))!.daemon!
  }

  diskOf(number: number) {
    return this.grid.machines.get(this.idOf(number))!.branchDisk
  }

  run<Result>(task: () => Promise<Result>): Promise<Result> {
    return this.simulation.runTask(task, BOUND_MS)
  }

  /** Lists the conflicts that a machine's user sees. */
  async conflicts(number: number): Promise<readonly Conflict[]> {
    return (await this.run(() => this.at(number).volume.query('conflicts', { type: 'conflicts', from: '' }))).conflicts
  }

  /** Cuts a machine off, once it has received what has been committed. */
  async isolate(number: number): Promise<void> {
    await this.simulation.run(2_000)
    this.simulation.network.partition([[this.idOf(number)]])
  }

  async reboot(number: number): Promise<void> {
    this.grid.crash(this.idOf(number))
    this.grid.restart(this.idOf(number))
    await this.simulation.run(100)
  }

  /** Ends all faults, and waits until no machine has a branch. */
  async heal(): Promise<void> {
    this.simulation.network.heal()
    for (const id of this.grid.ids) this.grid.restart(id)
    await this.simulation.run(100)
    const isMerged = (): boolean => this.grid.daemons.every(({ offline }) => !offline.hasBranch(VOLUME))
    if (!(await this.simulation.until(isMerged, BOUND_MS)))
      throw new Error(`a branch remains: ${JSON.stringify(this.grid.daemons.map(({ offline }) => offline.report()))}`)
    await this.simulation.run(2_000)
  }
}
