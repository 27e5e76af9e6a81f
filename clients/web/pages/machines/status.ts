import type { MachineRow } from '../../../../node/api/index.ts'

export const STATUSES = {
  up: { label: 'Up', tone: 'success' },
  draining: { label: 'Draining', tone: 'warning' },
  paused: { label: 'Paused', tone: 'info' },
  away: { label: 'Away', tone: 'neutral' },
  otherVersion: { label: 'Other version', tone: 'warning' },
  suspect: { label: 'Not answering', tone: 'warning' },
  dead: { label: 'Down', tone: 'danger' },
  left: { label: 'Stopped', tone: 'neutral' },
} as const

export function statusOf({ state, maintenance, isAway, protocol }: MachineRow): keyof typeof STATUSES {
  if (protocol !== undefined) return 'otherVersion'
  if (isAway) return 'away'
  if (state !== 'alive') return state
  if (maintenance === undefined) return 'up'
  return maintenance.startsWith('paused') ? 'paused' : 'draining'
}
