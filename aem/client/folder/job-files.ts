import { isWithin } from '../../data/disk/index.ts'
import { selectFiles, type EarlierResults, type LocalInput, type Selection } from '../../data/folders/scan/index.ts'
import { Journal } from '../../data/results/index.ts'
import type { FolderContext, FolderJob } from './folder-job.ts'

/** Lists a job's inputs. In its folder, that includes what earlier jobs wrote, even if Git ignores it. */
export async function selectJobFiles(
  { stateDir, signal }: FolderContext,
  job: FolderJob,
  inputs: readonly LocalInput[],
  onProgress: (entriesCount: number) => void = () => {},
): Promise<Selection> {
  const { stage } = job.description
  if (!stage.here) return selectFiles(inputs, { signal, onProgress })
  const journal = new Journal(stateDir, job.directory)
  const [named, reserved] = [new Set([...stage.in, ...inputs.map(({ name }) => name)]), reservedPathsOf(job)]
  const isTaken = (path: string): boolean => named.has(path) || reserved.some((other) => isWithin(path, other))
  const earlier: EarlierResults = {
    includes: (path, stats) => !job.fresh && !isTaken(path) && journal.includes(path, stats),
    isSetAside: (path) => journal.isSetAside(path),
    laterTimesOf: (path, stats) => journal.laterTimesOf(path, stats),
  }
  const selection = await selectFiles(inputs, { signal, onProgress, earlier })
  for (const { path } of selection.results) job.sentResults.add(path)
  return selection
}

/** Returns the paths that a job's downloads and mounts will take. */
export function reservedPathsOf({ description: { stage, mounts = [] } }: FolderJob): string[] {
  return [...(stage.from ?? []).map(({ name }) => name), ...mounts.map(({ directory }) => directory)]
}
