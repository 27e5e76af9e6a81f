/** SQLite keeps part of a database in files with these endings. Parting them from it loses or undoes commits. */
export const DATABASE_SUFFIXES: readonly string[] = ['-journal', '-wal', '-shm']

/** Returns the database to which a file would belong by its name, which may be the file itself. */
export function mainFileOf(name: string): string {
  const suffix = DATABASE_SUFFIXES.find((one) => name.endsWith(one))
  return suffix ? name.slice(0, -suffix.length) : name
}
