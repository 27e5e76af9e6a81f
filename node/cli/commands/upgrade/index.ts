export { offerBuild, withdrawOffer } from './offer.ts'
export { upgrade } from './upgrade.ts'
