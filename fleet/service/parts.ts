import { agentPart, type AgentApi } from './agent/index.ts'
import type { Part } from './part.ts'
import { resourcesPart, type ResourcesApi } from './resources/index.ts'
import { profilesPart, type ProfilesApi } from './profiles/index.ts'
import { rolloutPart, type RolloutApi } from './rollout/index.ts'

/** Each part's interface to the others. */
export interface RunningParts {
  readonly agent: AgentApi
  readonly resources: ResourcesApi
  readonly profiles: ProfilesApi
  readonly rollout: RolloutApi
}

export const PARTS: { readonly [Name in keyof RunningParts]: Part<RunningParts[Name]> } = {
  agent: agentPart,
  resources: resourcesPart,
  profiles: profilesPart,
  rollout: rolloutPart,
}
