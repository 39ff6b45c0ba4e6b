// SPDX-License-Identifier: Apache-2.0
// Runs oidc-provider as a fake CI provider. Each token has the audience that the caller requests, and the claims
// that the caller sends in the "Claims" header.
import Provider from "oidc-provider";
import { generateKeyPairSync } from "node:crypto";

const place = new URL(`http://${process.argv[2]}`);
const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const runner = {
  client_id: "runner",
  client_secret: "runner",
  token_endpoint_auth_method: "client_secret_post",
  grant_types: ["client_credentials"],
  response_types: [],
  redirect_uris: [],
};
const getResourceServerInfo = (_, audience) => ({ audience, scope: "", accessTokenFormat: "jwt", accessTokenTTL: 300 });

new Provider(place.origin, {
  jwks: { keys: [privateKey.export({ format: "jwk" })] },
  clients: [runner],
  features: { clientCredentials: { enabled: true }, resourceIndicators: { getResourceServerInfo } },
  extraTokenClaims: (context) => JSON.parse(context.get("Claims")),
}).listen(place.port, place.hostname, () => console.log("listens"));
