import { setTimeout as delay } from 'node:timers/promises'
import type { PluginCheck } from '../../../../overlay/contract/index.ts'
import { asRoostError } from '../../../../overlay/index.ts'
import { keepUp, Participant } from '../../protocol/index.ts'
import type { Fleet } from '../part.ts'
import type { RolloutApi } from '../running-parts.ts'
import { FleetGroup } from './group.ts'
import { rolloutHandlers } from './handlers.ts'
import { localMachine, stepsFile } from './machine.ts'

export async function openRollouts(fleet: Fleet): Promise<RolloutApi> {
  const group = new FleetGroup(fleet)
  let loaded: Participant | undefined
  let enrollment: AbortController | undefined
  let checks: PluginCheck[] = []
  const participant = async (): Promise<Participant> => {
    const machine = await localMachine(fleet)
    return (loaded ??= new Participant(machine, group.client, group.requireAdmin, stepsFile(fleet).read() ?? {}))
  }
  const checkIn = async (): Promise<boolean> => {
    try {
      if (!(await group.isKnown())) return false
      await (await participant()).checkIn()
      checks = []
      return true
    } catch (thrown) {
      const error = asRoostError(thrown)
      // `roost doctor` already reports groups that have lost their majority.
      if (fleet.signal.aborted || error.code.endsWith('UNREACHABLE')) return false
      const detail = `this machine cannot catch up with rollouts: ${error.message}`
      if (checks.length === 0) fleet.host.log.warn({ error }, 'failed to look for missed rollouts; will retry')
      checks = [
        { name: 'rollouts', state: 'warning', detail, hint: 'an admin may need to run `roost fleet rollout` again' },
      ]
      return false
    }
  }
  await group.replicas.start()
  return {
    group: group.client,
    handlers: rolloutHandlers(fleet, group, participant),
    checks: () => [...checks, ...checkRepairRecords(group.replicas.repairRecordsShare)],
    onEnrollment(isEnrolled) {
      checks = []
      enrollment?.abort()
      const { signal } = (enrollment = new AbortController())
      if (isEnrolled) void keepUp(checkIn, (delayMs) => delay(delayMs, undefined, { signal }))
    },
    stop: () => enrollment?.abort(),
  }
}

function checkRepairRecords(usedShare: number): PluginCheck[] {
  if (usedShare < 0.8) return []
  const detail = `${Math.floor(100 * usedShare)}% used; at 100%, machines that have never had a repair permit get none`
  const hint = "keep a machine's data directory when you reinstall it, and put further machines in a new grid"
  return [{ name: 'repair records', state: 'warning', detail, hint }]
}
