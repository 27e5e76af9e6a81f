import type { Destination } from '../protocol/index.ts'
import type { FileChange, VolumeReport } from '../service/index.ts'
import type { GridFiles } from './grid-files.ts'

/** Adapts a volume, accessed through the daemon's API, for `TreeWriter`. */
export function volumeDestination(grid: GridFiles, volume: string): Destination {
  const apply = async (change: FileChange): Promise<void> => void (await grid.change(volume, change))
  return {
    lookup: (path, options) => grid.find({ volume, path }, options),
    list: (path) => grid.list({ volume, path }),
    makeDirectory: (path, mode) => apply({ type: 'make-directory', path, mode }),
    readLink: async (path) => (await grid.lookup({ volume, path }, { isLink: true })).target,
    makeLink: (path, target) => apply({ type: 'make-link', path, target }),
    rename: (from, to) => apply({ type: 'rename', from, to }),
    remove: (path, type) => apply({ type: 'remove', path, isDirectory: type === 'directory' }),
    isSealed: async () => (await grid.get<VolumeReport>(`/volumes/${volume}`)).consistency === 'sealed',
  }
}
