import { prepareBackEnd, type CreateBackEnd } from '../back-end.ts'
import { NodeIsolation } from '../isolation/index.ts'
import { ProcessLimits } from '../lending/index.ts'
import { MachineSharing } from '../machine/index.ts'
import type { Basis } from './basis.ts'

export interface Machine {
  readonly isolation: NodeIsolation
  readonly sharing: MachineSharing
  readonly processLimits: ProcessLimits
  readonly createBackEnd: CreateBackEnd
}

/** Finds out how this machine can run and confine units. */
export async function probeMachine({ host, settings, agent, shutdown }: Basis): Promise<Machine> {
  const isolation = await NodeIsolation.open(host, { gpus: () => agent.gpus })
  const sharing = new MachineSharing()
  const processLimits = new ProcessLimits(host, () => sharing.ledger?.pinnedCount ?? 0)
  // A running plugin has closed the limits earlier, with its lending. This covers a failed start.
  shutdown.stores.defer(() => processLimits.close())
  const createBackEnd = await prepareBackEnd(host, settings, { isolation, processLimits })
  return { isolation, sharing, processLimits, createBackEnd }
}
