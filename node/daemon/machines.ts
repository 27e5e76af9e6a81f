import type { ControlDependencies, SearchDependencies, SurveyDependencies } from '../machines/index.ts'
import type { Network } from '../net/index.ts'
import type { MachineSurface } from '../surface/index.ts'
import type { Vo } from '../vo/index.ts'

type Dependencies = Omit<
  ControlDependencies & SearchDependencies & SurveyDependencies,
  'roster' | 'trust' | 'runtime'
> & {
  readonly vo: Vo
  readonly network: Network
}

/** Returns a function that loads the machine routes' implementation when it is first needed. */
export function lazyMachines({ vo: { roster, trust }, ...parts }: Dependencies): () => Promise<MachineSurface> {
  let loading: Promise<MachineSurface> | undefined
  return () =>
    (loading ??= import('../machines/index.ts').then(({ MachineControl, MachineList, MachineSearch }) => ({
      list: new MachineList({ nodes: parts.nodes, runtime: parts.network.runtime, roster }),
      search: new MachineSearch(parts),
      control: new MachineControl({ ...parts, roster, trust }),
    })))
}
