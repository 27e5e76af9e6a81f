import type { Draft } from '../draft.ts'
import type { Processes } from '../mpi.ts'
import { child, countIn, hasFlag } from './names.ts'
import type { Element } from './xml.ts'

/** Returns the processes of an `SPMDApplication`. The draft must already contain the job's resources. */
export function readSpmdCounts(application: Element, draft: Draft): Processes {
  const allocated = draft.get(['cores']) as number | undefined
  const readCount = (name: string, flag?: string): number | 'allocated' | undefined => {
    const element = child(application, name)
    if (!element) return undefined
    if (flag !== undefined && element.text.trim() === '') {
      if (hasFlag(element, flag, draft)) return 'allocated'
      if (name === 'ThreadsPerProcess') return undefined
    }
    const count = countIn(element, draft)
    if (count === 0) throw draft.fault(element.origin, 'expected at least 1')
    return count
  }
  const hosts = Number(draft.get(['nodes']) ?? 1)
  const total = readCount('NumberOfProcesses', 'actualTotalCPUCount') ?? readCount('ProcessorCount')
  const perHost = readCount('ProcessesPerHost') as number | undefined
  const threads = readCount('ThreadsPerProcess', 'actualIndividualCPUCount') ?? 1
  const count = (total === 'allocated' ? allocated && allocated * hosts : total) ?? (perHost ?? 1) * hosts
  return { count, perHost, threads: threads === 'allocated' ? 1 : threads }
}
