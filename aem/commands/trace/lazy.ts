/** Loads the comparison of runs and the tracing of files, for the plain API and the console. */
export async function loadTrace(): Promise<typeof import('./compare.ts') & typeof import('./origin.ts')> {
  const [compare, origin] = await Promise.all([import('./compare.ts'), import('./origin.ts')])
  return { ...compare, ...origin }
}
