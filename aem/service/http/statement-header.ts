/** The header that carries a signed `job.read` request as base64 CBOR. It is kept when a request is forwarded. */
export const STATEMENT_HEADER = 'roost-statement'

/** The header in which a node names the member for whom it reads. It counts only if that member uses the node. */
export const VIEWER_HEADER = 'roost-viewer'

/** Length limit for the header. A signed request with its certificate has about 1,200 characters. */
export const STATEMENT_HEADER_CHARS_MAX = 8_192
