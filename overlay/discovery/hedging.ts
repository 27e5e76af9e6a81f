interface Answered {
  readonly answer: { readonly memberCount: number }
}

/**
 * Returns the first hedged reply that covers members of the region. A reply with only referrals costs another round
 * trip, so it is used only after all requests have finished or failed.
 */
export function bestAnswer<One extends Answered>(
  asking: readonly Promise<One | undefined>[],
): Promise<One | undefined> {
  const fromInside = asking.map((asked) => asked.then((one) => (one?.answer.memberCount ? one : Promise.reject())))
  return Promise.any(fromInside).catch(async () => (await Promise.all(asking)).find((one) => one !== undefined))
}
