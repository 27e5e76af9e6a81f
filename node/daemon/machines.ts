import type { ControlDependencies, SearchDependencies, GridHealthDependencies } from '../machines/index.ts'
import type { Network } from '../net/index.ts'
import type { MachineSurface } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'

type Dependencies = Omit<
  ControlDependencies & SearchDependencies & GridHealthDependencies,
  'roster' | 'trust' | 'runtime'
> & {
  readonly vo: Vo
  readonly network: Network
}

/** Returns a function that loads the machine routes' implementation when it is first needed. */
export function lazyMachines({ vo: { roster, trust }, ...parts }: Dependencies): () => Promise<MachineSurface> {
  let loading: Promise<MachineSurface> | undefined
  return () =>
    (loading ??= import('../machines/index.ts').then(({ GridHealth, MachineControl, MachineList, MachineSearch }) => ({
      list: new MachineList({ grid: parts.grid, nodes: parts.nodes, runtime: parts.network.runtime, roster }),
      search: new MachineSearch(parts),
      health: new GridHealth({ ...parts, runtime: parts.network.runtime, roster }),
      control: new MachineControl({ ...parts, roster, trust }),
    })))
}
