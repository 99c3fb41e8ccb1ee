// An oidc-provider that gives JWTs for the audience kvorum to the client "job". Each start has a new key.
// Arguments: the directory in which oidc-provider is installed, and the address to listen on.

import { generateKeyPairSync } from "node:crypto";
import { createRequire } from "node:module";

const [directory, address] = process.argv.slice(2);
const { default: Provider } = await import(createRequire(directory + "/").resolve("oidc-provider"));
const issuer = new URL("http://" + address);
const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });

new Provider(issuer.origin, {
  jwks: { keys: [privateKey.export({ format: "jwk" })] },
  clients: [{ client_id: "job", client_secret: "secret", grant_types: ["client_credentials"], redirect_uris: [], response_types: [] }],
  ttl: { ClientCredentials: (request) => Number(request.query.ttl) },
  features: {
    clientCredentials: { enabled: true },
    resourceIndicators: {
      defaultResource: () => "urn:kvorum",
      getResourceServerInfo: () => ({ scope: "", audience: "kvorum", accessTokenFormat: "jwt" }),
    },
  },
}).listen(issuer.port, issuer.hostname);
