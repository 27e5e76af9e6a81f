/** Names the paths that make sense only together. Volumes and job results both merge each such set as one. */

/** SQLite keeps part of a database in files with these endings. Parting them from it loses or undoes commits. */
export const DATABASE_SUFFIXES: readonly string[] = ['-journal', '-wal', '-shm']

/** Returns the database to which a file would belong by its name, which may be the file itself. */
export function mainFileOf(name: string): string {
  const suffix = DATABASE_SUFFIXES.find((one) => name.endsWith(one))
  return suffix ? name.slice(0, -suffix.length) : name
}

/** Returns the outermost Git directory above a path. A bare one is named `NAME.git`. */
export function gitDirectoryOf(name: string): string | undefined {
  return /^.*?\.git(?=\/)/s.exec(name)?.[0]
}
