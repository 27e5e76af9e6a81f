import { attack } from './attack.ts'
import { files } from './files.ts'
import { flashCrowd } from './flash-crowd.ts'
import { jobs } from './jobs.ts'
import { massacre } from './massacre.ts'
import { membership } from './membership.ts'
import { overlay } from './overlay.ts'
import { partition } from './partition.ts'
import { replica } from './replica.ts'
import type { Scenario } from './scenario.ts'
import { sampling } from './sampling.ts'
import { churn, selection } from './selection.ts'
import { slowStores } from './slow-stores.ts'
import { smoke } from './smoke.ts'
import { swizzle } from './swizzle.ts'

/** The scenarios of `roost sim run`, by name. */
export const SCENARIOS: ReadonlyMap<string, Scenario> = new Map(
  [
    smoke,
    overlay,
    sampling,
    membership,
    selection,
    churn,
    massacre,
    partition,
    flashCrowd,
    swizzle,
    attack,
    replica,
    jobs,
    files,
    slowStores,
  ].map((scenario) => [scenario.name, scenario]),
)

export type { Figure, Scenario, Section, Sections, SettingName, Settings, Stage, Start } from './scenario.ts'
