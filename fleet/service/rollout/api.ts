import { setTimeout as delay } from 'node:timers/promises'
import { keepUp, Participant, type FleetClient } from '../../protocol/index.ts'
import type { Fleet, RunningPart } from '../part.ts'
import { FleetGroup } from './group.ts'
import { rolloutHandlers } from './handlers.ts'
import { localMachine, readSteps } from './machine.ts'

export interface RolloutApi extends RunningPart {
  readonly group: FleetClient
}

export async function openRollouts(fleet: Fleet): Promise<RolloutApi> {
  const group = new FleetGroup(fleet)
  let loaded: Participant | undefined
  let enrollment: AbortController | undefined
  const participant = async (): Promise<Participant> => {
    const machine = await localMachine(fleet)
    return (loaded ??= new Participant(machine, group.client, group.requireAdmin, readSteps(fleet)))
  }
  const checkIn = async (): Promise<boolean> => {
    try {
      if (!(await group.isKnown())) return false
      await (await participant()).checkIn()
      return true
    } catch (error) {
      if (!fleet.signal.aborted) fleet.host.log.warn({ error }, 'failed to look for missed rollouts; will retry')
      return false
    }
  }
  await group.replicas.start()
  return {
    group: group.client,
    handlers: rolloutHandlers(fleet, group, participant),
    onEnrollment(isEnrolled) {
      enrollment?.abort()
      const { signal } = (enrollment = new AbortController())
      if (isEnrolled) void keepUp(checkIn, (delayMs) => delay(delayMs, undefined, { signal }))
    },
    stop: () => enrollment?.abort(),
  }
}
