import { setTimeout as pause } from 'node:timers/promises'
import { IGNORED_SIGNALS, isWrapperStarting } from './shim/index.ts'
import { signalGroup, type ProcessMark } from './system/index.ts'
import { hasEnded, type Unit } from './unit.ts'

const POLL_MS = 10

/**
 * Signals a unit's process group. A wrapper ignores most signals while it sets up, which takes seconds on a busy
 * machine, so these are delivered once it reaches the command. That happens in the background, because the unit may be
 * suspended.
 */
export function signalCommand(unit: Unit, group: ProcessMark, signal: string): void {
  const send = (): void => void signalGroup(group, `SIG${signal}` as NodeJS.Signals)
  const isStarting = (): boolean => isWrapperStarting(unit.directory!.path)
  if (!IGNORED_SIGNALS.split(' ').includes(signal) || !isStarting()) return send()
  // A console that is waiting for its client ends on TERM.
  if (unit.order.console !== undefined) send()
  const sendLater = async (): Promise<void> => {
    while (!hasEnded(unit) && isStarting()) await pause(POLL_MS, undefined, { ref: false })
    if (!hasEnded(unit)) send()
  }
  void sendLater()
}
