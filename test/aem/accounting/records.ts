import type { UsageRecord } from '../../../aem/protocol/index.ts'

export const NODE = '12D3KooWJ2sZ9LSRm3Hnknode111111111111111111111111111'
export const ADA = '12D3KooWJ2sZ9LSRm3Hnkada1111111111111111111111111111'
export const BOB = '12D3KooWJ2sZ9LSRm3Hnkbob1111111111111111111111111111'
export const JOB = '0123456789abcdefghjkmnpqrs'
export const OTHER_JOB = '1'.repeat(26)

/** Builds the record of a unit that was allocated 2 cores for a minute and used 1.5. */
export function usageRecordOf(changes: Partial<UsageRecord> = {}): UsageRecord {
  return {
    unitId: `${JOB}.1.0`,
    name: 'render',
    owner: ADA,
    node: NODE,
    home: NODE,
    cores: 2,
    startedAtMs: Date.UTC(2026, 10, 21, 23, 59, 30),
    endedAtMs: Date.UTC(2026, 10, 22, 0, 0, 30),
    exit: { kind: 'exited', code: 0 },
    usage: { wallMs: 60_000, userMs: 80_000, systemMs: 10_000, memoryBytes: 4_096, readBytes: 1, writtenBytes: 2 },
    signature: new Uint8Array(64).fill(7),
    ...changes,
  }
}
