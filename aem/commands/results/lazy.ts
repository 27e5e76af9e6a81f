/** Loads for the plain API what `roost run`, which imports this folder, must not pay for. */

export const loadLogs = (): Promise<typeof import('./logs.ts')> => import('./logs.ts')

export const loadLosses = (): Promise<typeof import('./losses.ts')> => import('./losses.ts')

export async function loadResultFiles() {
  const [{ get }, { findPlan }, { resultSource }, { listFiles }] = await Promise.all([
    import('./get.ts'),
    import('./plan.ts'),
    import('./source.ts'),
    import('./web-results.ts'),
  ])
  return { get, findPlan, resultSource, listFiles }
}
