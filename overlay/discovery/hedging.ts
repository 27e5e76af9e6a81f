interface Answered {
  readonly answer: { readonly memberCount: number }
}

/**
 * Of several who are asked about one region, the first that speaks for members of it. One who only knows the way there costs another step,
 * and counts when all have answered or stayed silent (`undefined`).
 */
export function bestAnswer<One extends Answered>(
  asking: readonly Promise<One | undefined>[],
): Promise<One | undefined> {
  const fromInside = asking.map((asked) => asked.then((one) => (one?.answer.memberCount ? one : Promise.reject())))
  return Promise.any(fromInside).catch(async () => (await Promise.all(asking)).find((one) => one !== undefined))
}
