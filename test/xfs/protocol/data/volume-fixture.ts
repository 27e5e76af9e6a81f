import { Abort, type PeerId } from '../../../../overlay/index.ts'
import { Simulation } from '../../../../sim/engine/index.ts'
import { FilesGrid, VOLUME, type FileDaemon } from '../../../../sim/files/index.ts'
import { OBJECT_BYTES_MAX, type VolumePolicy } from '../../../../xfs/protocol/index.ts'

export const BOUND_MS = 30 * 60_000

/** Six simulated machines with one volume. Operations run as the volume's owner. */
export class VolumeFixture {
  readonly simulation: Simulation
  readonly grid: FilesGrid
  #chunksCount = 0

  constructor(simulation = new Simulation({ seed: 1 })) {
    this.simulation = simulation
    // A Raft ack resolves a leader's own commands, which would otherwise wait for the next timer.
    simulation.drainAfterEveryEvent()
    this.grid = new FilesGrid(simulation, 6)
  }

  /** Creates the volume while the last `awayCount` machines are down. */
  static async begin(
    policy: Partial<VolumePolicy> = {},
    awayCount = 0,
    simulation?: Simulation,
  ): Promise<VolumeFixture> {
    const fixture = new VolumeFixture(simulation)
    for (const id of fixture.grid.ids.slice(6 - awayCount)) fixture.grid.crash(id)
    await fixture.simulation.run(5_000)
    await fixture.do(({ volumes, member }) =>
      volumes.make(VOLUME, member, { copiesCount: 2, quorumCount: 2, isShared: true, ...policy }),
    )
    return fixture
  }

  do<Result>(act: (daemon: FileDaemon) => Promise<Result>): Promise<Result> {
    return this.simulation.runTask(() => act(this.grid.daemons[0]!), BOUND_MS)
  }

  /** Writes a file whose chunks are all different. */
  write(path: string, piecesCount = 1): Promise<unknown> {
    const chunks = Array.from({ length: piecesCount }, () => new Uint8Array(OBJECT_BYTES_MAX).fill(++this.#chunksCount))
    const options = { mode: 0o644, signal: new Abort() }
    return this.do(({ writer, volume }) => writer.write(volume, path, ReadableStream.from(chunks), options))
  }

  /** Returns the stores of each chunk of a file. */
  async storesOf(path: string): Promise<PeerId[][]> {
    const { stores, extents } = await this.do(({ volume }) => volume.query('file', { type: 'open', place: { path } }))
    return extents.map((extent) => extent.stores.map((at) => stores[at]!).sort())
  }
}
