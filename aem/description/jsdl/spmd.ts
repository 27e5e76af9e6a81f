import type { Draft } from '../draft.ts'
import { child, countIn, hasFlag } from './names.ts'
import type { Element } from './xml.ts'

/** Returns the process and core counts of an `SPMDApplication`. The draft must already contain the job's resources. */
export function readSpmdCounts(application: Element, draft: Draft): { processes: number; cores: number } {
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
  const total = readCount('NumberOfProcesses', 'actualTotalCPUCount')
  const perHost = readCount('ProcessesPerHost') as number | undefined
  const threads = readCount('ThreadsPerProcess', 'actualIndividualCPUCount') ?? 1
  const processes = (total === 'allocated' ? allocated : total) ?? perHost ?? 1
  if (perHost !== undefined && perHost < processes)
    throw draft.unsupported(application.origin, 'all processes must run on one host')
  return { processes, cores: Math.max(allocated ?? 1, processes * (threads === 'allocated' ? 1 : threads)) }
}
