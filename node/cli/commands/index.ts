import type { Action } from '../action.ts'

/** The implementations of the built-in commands. Each is loaded on demand to keep start-up fast. */
export const actions = {
  up: async () => (await import('./up.ts')).up,
  down: async () => (await import('./down.ts')).down,
  status: async () => (await import('./status.ts')).status,
  doctor: async () => (await import('./doctor.ts')).doctor,
  apiEnv: async () => (await import('./api.ts')).apiEnv,
  apiServe: async () => (await import('./api.ts')).apiServe,
  apiStop: async () => (await import('./api.ts')).apiStop,
  ui: async () => (await import('./ui/index.ts')).ui,
  join: async () => (await import('./join.ts')).join,
  login: async () => (await import('./join.ts')).login,
  backup: async () => (await import('./backup.ts')).backup,
  restore: async () => (await import('./backup.ts')).restore,
  resetNodeIdentity: async () => (await import('./backup.ts')).resetNodeIdentity,
  invite: async () => (await import('./invite.ts')).invite,
  handover: async () => (await import('./handover.ts')).handover,
  leave: async () => (await import('./leave.ts')).leave,
  nodes: async () => (await import('./nodes.ts')).nodes,
  showNode: async () => (await import('./node.ts')).showNode,
  removeNode: async () => (await import('./remove-node.ts')).removeNode,
  recover: async () => (await import('./recover.ts')).recover,
  labelNode: async () => (await import('./node.ts')).labelNode,
  offerNode: async () => (await import('./offer.ts')).offerNode,
  pauseNode: async () => (await import('./offer.ts')).pauseNode,
  resumeNode: async () => (await import('./offer.ts')).resumeNode,
  setIsolation: async () => (await import('./isolation.ts')).setIsolation,
  sharePath: async () => (await import('./isolation.ts')).sharePath,
  unsharePath: async () => (await import('./isolation.ts')).unsharePath,
  mapAccount: async () => (await import('./isolation.ts')).mapAccount,
  drainNode: async () => (await import('./maintenance.ts')).drainNode,
  undrainNode: async () => (await import('./maintenance.ts')).undrainNode,
  audit: async () => (await import('./audit.ts')).audit,
  history: async () => (await import('./history.ts')).history,
  repeat: async () => (await import('./history.ts')).repeat,
  find: async () => (await import('./find/index.ts')).find,
  listAttributes: async () => (await import('./find/index.ts')).listAttributes,
  connectNet: async () => (await import('./net.ts')).connectNet,
  checkNet: async () => (await import('./net.ts')).checkNet,
  publishApplication: async () => (await import('./app.ts')).publishApplication,
  findApplications: async () => (await import('./app.ts')).findApplications,
  removeApplication: async () => (await import('./app.ts')).removeApplication,
  connectApplication: async () => (await import('./app-connect.ts')).connectApplication,
  evaluateExpression: async () => (await import('./expr.ts')).evaluateExpression,
  devUp: async () => (await import('./dev.ts')).devUp,
  devKill: async () => (await import('./dev.ts')).devKill,
  devRestart: async () => (await import('./dev.ts')).devRestart,
  devAdd: async () => (await import('./dev.ts')).devAdd,
  devPartition: async () => (await import('./dev.ts')).devPartition,
  devDown: async () => (await import('./dev.ts')).devDown,
  devDemo: async () => (await import('./dev.ts')).devDemo,
  devExample: async () => (await import('./dev.ts')).devExample,
  sdk: async () => (await import('./sdk.ts')).sdk,
  completion: async () => (await import('./completion.ts')).completion,
} satisfies Record<string, () => Promise<Action>>

export const loadPolicyActions = (): Promise<typeof import('./policy.ts')> => import('./policy.ts')
export const loadAccountActions = (): Promise<typeof import('./accounts/index.ts')> => import('./accounts/index.ts')
export const loadQuotaActions = (): Promise<typeof import('./quota.ts')> => import('./quota.ts')
export const loadVoActions = (): Promise<typeof import('./vo.ts')> => import('./vo.ts')
export const loadContextActions = (): Promise<typeof import('./context.ts')> => import('./context.ts')
export const loadServiceActions = (): Promise<typeof import('./service.ts')> => import('./service.ts')
