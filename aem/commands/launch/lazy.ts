import type { planFile } from './file-plans.ts'
import type { runInForeground } from './follow.ts'
import type { submit } from './submit.ts'

/** Loads `roost submit` for another command. */
export async function loadSubmit(): Promise<typeof submit> {
  return (await import('./submit.ts')).submit
}

/** Loads what another command needs to run a script in the foreground. */
export async function loadForeground(): Promise<{
  planFile: typeof planFile
  runInForeground: typeof runInForeground
}> {
  return { ...(await import('./file-plans.ts')), ...(await import('./follow.ts')) }
}

export const loadPlan = (): Promise<typeof import('./plan.ts')> => import('./plan.ts')
