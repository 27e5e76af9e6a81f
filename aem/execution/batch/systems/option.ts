/** Returns an option with its value, or nothing if the value is unset. */
export function option(name: string, value: string | 0 | false | undefined): string[] {
  return value ? [name, value] : []
}
