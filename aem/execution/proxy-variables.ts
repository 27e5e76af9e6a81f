/** Drops the variables that a job sets in either case, because programs disagree on whether `HTTP_PROXY` or `http_proxy` wins. */
export function unlessOverridden(
  defaults: Readonly<Record<string, string>> | undefined,
  own: Readonly<Record<string, string>>,
): Record<string, string> {
  const isSet = (name: string): boolean => name.toLowerCase() in own || name.toUpperCase() in own
  return Object.fromEntries(Object.entries(defaults ?? {}).filter(([name]) => !isSet(name)))
}
