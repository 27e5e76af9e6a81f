import { agentPart, type AgentApi } from './agent/index.ts'
import type { Part } from './part.ts'
import { profilesPart, type ProfilesApi } from './profiles/index.ts'

/** Each part's interface to the others. */
export interface RunningParts {
  readonly agent: AgentApi
  readonly profiles: ProfilesApi
}

export const PARTS: { readonly [Name in keyof RunningParts]: Part<RunningParts[Name]> } = {
  agent: agentPart,
  profiles: profilesPart,
}
