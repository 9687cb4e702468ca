//! Loads TLS certificates and reloads them when the files change. Both ends of a connection must
//! present a certificate signed by the same certificate authority.

use std::{fs, io, path::Path, sync::Arc, time::Duration};

use clap::Args;
use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    server::WebPkiClientVerifier,
};
use tokio::{sync::watch, time::sleep};
use wavetank_driver::{Network, Tls};

/// How often the files are checked for changes.
const LOOK: Duration = Duration::from_secs(1);

/// The files with the certificates.
#[derive(Clone, Debug, Args)]
pub(crate) struct Certificates {
    /// The certificate authority that signed the member and client certificates, in PEM format
    #[arg(long, value_name = "FILE", requires_all = ["tls_certificate", "tls_key"])]
    pub(crate) tls_authority: Option<std::path::PathBuf>,
    /// This member's certificate, in PEM format
    #[arg(long, value_name = "FILE", requires = "tls_authority")]
    pub(crate) tls_certificate: Option<std::path::PathBuf>,
    /// The private key for this member's certificate, in PEM format
    #[arg(long, value_name = "FILE", requires = "tls_authority")]
    pub(crate) tls_key: Option<std::path::PathBuf>,
}

impl Certificates {
    /// Loads the certificates. `None` if no files were given.
    ///
    /// # Errors
    /// When a file cannot be read or used.
    pub(crate) fn load(&self) -> io::Result<Option<Tls>> {
        let (Some(authority), Some(certificate), Some(key)) =
            (&self.tls_authority, &self.tls_certificate, &self.tls_key)
        else {
            return Ok(None);
        };
        let mut roots = RootCertStore::empty();
        for authority in certificates(authority)? {
            roots.add(authority).map_err(io::Error::other)?;
        }
        let roots = Arc::new(roots);
        let chain = certificates(certificate)?;
        let key = || PrivateKeyDer::from_pem_file(key).map_err(|error| named(key, &error));
        let verifier = WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), provider())
            .build()
            .map_err(io::Error::other)?;
        let server = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let server = server.map_err(io::Error::other)?.with_client_cert_verifier(verifier);
        let server = server.with_single_cert(chain.clone(), key()?).map_err(io::Error::other)?;
        let client = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
        let client = client.map_err(io::Error::other)?.with_root_certificates(roots);
        let client = client.with_client_auth_cert(chain, key()?).map_err(io::Error::other)?;
        Ok(Some(Tls { client: Arc::new(client), server: Arc::new(server) }))
    }

    /// Loads the certificates again whenever the files change, for all connections that begin
    /// later. Returns the present settings for the connections of clients.
    pub(crate) fn follow(self, tls: Tls, network: Arc<Network>) -> watch::Receiver<Arc<ServerConfig>> {
        let (sender, server) = watch::channel(tls.server);
        tokio::spawn(async move {
            let mut known = self.contents();
            loop {
                sleep(LOOK).await;
                let contents = self.contents();
                if contents == known {
                    continue;
                }
                match self.load() {
                    Ok(Some(tls)) => {
                        sender.send_replace(Arc::clone(&tls.server));
                        network.set_tls(tls);
                        log::info!("reloaded the certificates; new connections will use them");
                    }
                    Ok(None) => (),
                    Err(error) => log::warn!("failed to reload the certificates: {error}"),
                }
                known = contents;
            }
        });
        server
    }

    /// The contents of the files. `None` for a file that cannot be read.
    fn contents(&self) -> [Option<Vec<u8>>; 3] {
        let files = [&self.tls_authority, &self.tls_certificate, &self.tls_key];
        files.map(|file| fs::read(file.as_ref()?).ok())
    }
}

#[expect(deprecated, reason = "the other provider takes minutes to compile, and needs CMake")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

fn certificates(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    found.map_err(|error| named(path, &error))
}

pub(crate) fn named(path: &Path, error: &dyn std::fmt::Display) -> io::Error {
    io::Error::other(format!("{}: {error}", path.display()))
}
