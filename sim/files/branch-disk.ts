import type { BranchStorage, MergedState, RefusedFile, StoredBranch, VolumeId } from '../../xfs/protocol/index.ts'

const SYNC_MS = 4

/** A machine's stored offline work. A change reaches the disk halfway through its sync, so a crash may or may not keep it. */
export class BranchDisk {
  readonly branches = new Map<VolumeId, StoredBranch>()
  readonly merged = new Map<VolumeId, MergedState>()
  /** The contents of the recovered files, by path and id. */
  readonly recovered = new Map<string, Uint8Array[]>()

  /** `sleep` never resolves once the daemon has crashed. */
  open(sleep: (delayMs: number) => Promise<void>): BranchStorage {
    const sync = async (change: () => unknown): Promise<void> => {
      await sleep(SYNC_MS / 2)
      change()
      await sleep(SYNC_MS / 2)
    }
    return {
      load: async () => ({ branches: [...this.branches.values()], merged: this.merged }),
      listDamaged: () => [],
      create: (branch) => sync(() => this.branches.set(branch.header.volume, branch)),
      append: (volume, records) =>
        sync(() => {
          const branch = this.branches.get(volume)!
          this.branches.set(volume, { ...branch, records: [...branch.records, ...records] })
        }),
      remove: (volume) => sync(() => this.branches.delete(volume)),
      saveMerged: (volume, state) => sync(() => this.merged.set(volume, state)),
      recover: async ({ path, id, parts }: RefusedFile) => {
        const chunks: Uint8Array[] = []
        for await (const part of parts) if ('bytes' in part) chunks.push(part.bytes)
        await sync(() => this.recovered.set(`${path} ${id}`, chunks))
      },
    }
  }
}
