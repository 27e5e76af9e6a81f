import { cpuMsOf, exitCodeOf, parseUnitId, type UsageRecord } from '../protocol/index.ts'
import { escaped, tag, writable, XML_DECLARATION } from '../xml/index.ts'
import { wallMsOf } from './totals.ts'

/**
 * The namespace of Open Grid Forum Usage Record 2.0 (GFD.204). Only the blocks for which roost has data are written.
 */
const NAMESPACE = 'http://schema.ogf.org/urf/2013/04/urf'

export const OGF_HEAD = `${XML_DECLARATION}<ur:UsageRecords xmlns:ur="${NAMESPACE}">\n`
export const OGF_TAIL = '</ur:UsageRecords>\n'

/** Encodes one record as XML. `vo` is the fingerprint of the grid's authority, which serves as the user's group id. */
export function recordToOgf(record: UsageRecord, vo: string): string {
  const { unitId, name, owner, node, home, cores, memoryBytes, startedAtMs, endedAtMs, exit, usage } = record
  const { jobId } = parseUnitId(unitId)!
  const exitCode = exitCodeOf({ state: 'exited', exit })
  const cpu = (usageType: string, ms: number | undefined): OptionalElement =>
    ms === undefined ? undefined : tag('ur:CpuDuration', duration(ms), { 'ur:usageType': usageType })
  const blocks = [
    block('RecordIdentityBlock', [optionalElement('RecordId', unitId), optionalElement('CreateTime', time(endedAtMs))]),
    block('SubjectIdentityBlock', [optionalElement('GlobalUserId', owner), optionalElement('GlobalGroupId', vo)]),
    block('JobUsageBlock', [
      optionalElement('GlobalJobId', jobId),
      optionalElement('LocalJobId', unitId),
      optionalElement('JobName', name),
      optionalElement('MachineName', node),
      optionalElement('SubmitHost', home),
      optionalElement('Status', exitCode === 0 ? 'completed' : exit.kind === 'exited' ? 'failed' : 'aborted'),
    ]),
    block('ComputeUsageBlock', [
      cpu('user', usage.userMs),
      cpu('system', usage.systemMs),
      cpu('all', cpuMsOf(usage)),
      optionalElement('WallDuration', duration(wallMsOf(record))),
      optionalElement('StartTime', time(startedAtMs)),
      optionalElement('EndTime', time(endedAtMs)),
      tag('ur:ExecutionHost', [tag('ur:Hostname', node)]),
      optionalElement('Processors', cores),
      optionalElement('NodeCount', 1),
      optionalElement('ExitStatus', exitCode),
    ]),
    block('MemoryUsageBlock', [
      optionalElement('MemoryClass', 'RAM'),
      optionalElement('MemoryResourceCapacityUsed', usage.memoryBytes),
      optionalElement('MemoryResourceCapacityAllocated', memoryBytes),
    ]),
  ]
  return `${tag('ur:UsageRecord', blocks)}\n`
}

type OptionalElement = string | undefined

function block(name: string, elements: readonly OptionalElement[]): string {
  return tag(
    `ur:${name}`,
    elements.filter((element) => element !== undefined),
  )
}

function optionalElement(name: string, value: string | number | undefined): OptionalElement {
  return value === undefined ? undefined : tag(`ur:${name}`, escaped(writable(String(value))))
}

function duration(ms: number): string {
  return `PT${ms / 1_000}S`
}

function time(atMs: number): string {
  return new Date(atMs).toISOString()
}
