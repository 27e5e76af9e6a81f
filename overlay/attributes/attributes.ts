/**
 * An attribute's value as stored, sent and shown in JSON. A number's type comes from `KNOWN_ATTRIBUTES`; for other
 * names, a whole number is an integer and any other is a real.
 */
export type AttributeValue = number | string | boolean | readonly string[]

/** Attributes by name. Names keep their original case, but lookups ignore it. */
export type Attributes = Readonly<Record<string, AttributeValue>>
