import type { SectionStyle } from '../style.ts'
import { FAULT_LABELS } from './jobs.ts'

function readLatency(how: string): SectionStyle {
  return {
    title: `Reads ${how}`,
    labels: {
      p50: [`Median latency ${how}`, 'ms'],
      p95: [`95th percentile of latency ${how}`, 'ms'],
      p99: [`99th percentile of latency ${how}`, 'ms'],
      max: [`Maximum latency ${how}`, 'ms'],
    },
  }
}

/** The sections about replica groups and files. */
export const STORAGE_SECTIONS: Readonly<Record<string, SectionStyle>> = {
  replica: {
    title: 'Raft groups',
    labels: {
      groups: ['Groups', 'count'],
      crashes: ['Power cuts', 'count'],
      commits: ['Log entries committed', 'count'],
      operations: ['Operations', 'count'],
      answered: ['Operations answered', 'count'],
      failed: ['Operations that failed or timed out', 'count'],
      linearizable: ['Linearizable', 'text'],
      takeovers: ['Failovers', 'count'],
      pendingTakeovers: ['Failovers still due at the end', 'count'],
      takeoverMs: ['Failover time', 'ms'],
      operationMs: ['Operation latency', 'ms'],
      unavailableShare: ['Time unavailable', 'share'],
    },
    headlines: [
      'replica.takeoverMs.p50',
      'replica.operationMs.p50',
      'replica.operationMs.p99',
      'replica.unavailableShare',
    ],
    findings: () => [
      'All histories were linearizable, and {replica.answered} of {replica.operations} operations were answered.',
      'A lost leader was replaced after a median of {replica.takeoverMs.p50} (99th percentile: {replica.takeoverMs.p99}).',
      'Groups were unavailable for {replica.unavailableShare} of the time.',
    ],
    charts: Object.entries({ takeoverMs: 'Failover time', operationMs: 'Operation latency' }).map(([field, title]) => ({
      title,
      axis: ['Time', 'ms'],
      bars: { [`replica.${field}.p50`]: 'median', [`replica.${field}.p99`]: '99th percentile' },
    })),
  },
  files: {
    title: 'Files',
    labels: {
      ...FAULT_LABELS,
      operations: ['Operations', 'count'],
      answered: ['Operations answered', 'count'],
      failed: ['Operations that failed without effect', 'count'],
      snapshots: ['Snapshots', 'count'],
      strictOperations: ['Operations on open handles', 'count'],
      repairedMs: ['Repair time after the faults', 'ms'],
      replacedMs: ['Repair time after losing a machine', 'ms'],
      dropped: ['Surplus replicas dropped', 'count'],
      moved: ['Replicas moved', 'count'],
      slow: ['Slowdowns', 'count'],
      changes: ['Changes of catalog replicas', 'count'],
      fullDisks: ['Full disks', 'count'],
      damages: ['Disk faults', 'count'],
      drains: ['Drained stores', 'count'],
      trims: ['Reductions of the number of copies', 'count'],
      reads: ['Reads', 'count'],
      secondRequests: ['Hedged reads', 'count'],
    },
    headlines: ['files.answered', 'files.repairedMs', 'files.replacedMs'],
    findings: (values) => [
      'Of {files.operations} operations, {files.answered} were answered; all histories were linearizable, and no acknowledged write was lost.',
      values['files.repairedMs'] === 0
        ? 'No replica was missing once all machines were back.'
        : 'Repair took {files.repairedMs} once all machines were back.',
      'After a machine was lost for good, repair took {files.replacedMs}, including its grace period.',
    ],
    charts: [
      {
        title: 'Operations',
        axis: ['Operations', 'count'],
        bars: { 'files.operations': 'started', 'files.answered': 'answered', 'files.failed': 'failed without effect' },
      },
      {
        title: 'Time until fully replicated',
        axis: ['Time', 'ms'],
        bars: { 'files.repairedMs': 'after the faults', 'files.replacedMs': 'after losing a machine' },
      },
    ],
  },
  aloneMs: readLatency('without hedging'),
  hedgedMs: {
    ...readLatency('with hedging'),
    headlines: ['aloneMs.p99', 'hedgedMs.p99', 'hedgedMs.p50', 'files.secondRequests'],
    findings: () => [
      'The 99th percentile of read latency was {hedgedMs.p99} with hedging and {aloneMs.p99} without; the medians were {hedgedMs.p50} and {aloneMs.p50}.',
      'Hedging sent a second request for {files.secondRequests} of {files.reads} reads.',
    ],
    charts: Object.entries({ p50: 'Median read latency', p99: '99th percentile of read latency' }).map(
      ([field, title]) => ({
        title,
        axis: ['Latency', 'ms'],
        bars: { [`aloneMs.${field}`]: 'without hedging', [`hedgedMs.${field}`]: 'with hedging' },
      }),
    ),
  },
}
