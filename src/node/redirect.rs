//! Redirect: the routes of `redirect_listen`, which send browsers to the node's `url`.

use axum::Router as Routes;
use axum::http::Uri;
use axum::response::Redirect;

use crate::config::origin_of;

/// Redirects each request to its path at the host of `url`. No request can choose another host.
pub(super) fn routes(url: &str) -> Routes {
    let origin = origin_of(url);
    Routes::new().fallback(move |uri: Uri| {
        let path = uri.path_and_query().map(|path| path.as_str());
        let path = path.filter(|path| path.starts_with('/')).unwrap_or("/");
        std::future::ready(Redirect::permanent(&format!("{origin}{path}")))
    })
}
