/** Loads for the plain API what `roost run`, which imports this folder, must not pay for. */

export const loadLogs = (): Promise<typeof import('./logs.ts')> => import('./logs.ts')

export const loadLosses = (): Promise<typeof import('./losses.ts')> => import('./losses.ts')

export async function loadResultFiles() {
  const [{ get }, { findPlan, unitDirectory }, { resultSource }, { listFiles }] = await Promise.all([
    import('./get.ts'),
    import('./plan.ts'),
    import('./source.ts'),
    import('./web-results.ts'),
  ])
  const [{ arrangeByItem }, { currentResultsOf }, { localFolderOf }] = await Promise.all([
    import('./item-results.ts'),
    import('./repeated-elements.ts'),
    import('./submit-directory.ts'),
  ])
  return { get, findPlan, unitDirectory, resultSource, listFiles, arrangeByItem, currentResultsOf, localFolderOf }
}
