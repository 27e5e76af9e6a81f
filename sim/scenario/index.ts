import { attack } from './overlay/attack.ts'
import { directory } from './directory/directory.ts'
import { files } from './files/files.ts'
import { flashCrowd } from './overlay/flash-crowd.ts'
import { jobSurvival } from './jobs/job-survival.ts'
import { jobs } from './jobs/jobs.ts'
import { lab, labNight } from './lab/lab.ts'
import { massacre } from './overlay/massacre.ts'
import { membership } from './overlay/membership.ts'
import { overlay } from './overlay/overlay.ts'
import { partition } from './overlay/partition.ts'
import { replica } from './replica/replica.ts'
import type { Scenario } from './scenario.ts'
import { sampling } from './overlay/sampling.ts'
import { churn, selection } from './overlay/selection.ts'
import { slowStores } from './files/slow-stores.ts'
import { smoke } from './smoke.ts'
import { swizzle } from './overlay/swizzle.ts'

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
    directory,
    replica,
    jobs,
    jobSurvival,
    files,
    slowStores,
    lab,
    labNight,
  ].map((scenario) => [scenario.name, scenario]),
)

export type { Figure, Scenario, Section, Sections, SettingName, Settings, ScenarioContext, Start } from './scenario.ts'
