/** The header that carries a signed `job.read` request as base64 CBOR. It is kept when a request is forwarded. */
export const STATEMENT_HEADER = 'roost-statement'

/** Length limit for the header. A signed request with its certificate has about 1,200 characters. */
export const STATEMENT_HEADER_CHARS_MAX = 8_192
