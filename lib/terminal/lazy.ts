/** Loads the helpers for commands that cover several grids. */
export function loadGrids(): Promise<typeof import('./grids.ts')> {
  return import('./grids.ts')
}
