"""Browser for WebKitWebDriver. Unlike MiniBrowser, it keeps a profile on disk, and has Safari's rule for sounds.

Its argument is JSON with `folder`, `width`, `height`, `script` and `userAgent`.
"""

import json
import sys

import gi

gi.require_versions({"Gtk": "3.0", "WebKit2": "4.1"})
from gi.repository import Gtk, WebKit2  # noqa: E402

options = json.loads(sys.argv[1])
storage = WebKit2.WebsiteDataManager(
    base_data_directory=options["folder"] + "/data", base_cache_directory=options["folder"] + "/cache"
)
storage.set_network_proxy_settings(WebKit2.NetworkProxyMode.NO_PROXY, None)
context = WebKit2.WebContext(website_data_manager=storage)
settings = WebKit2.Settings(
    enable_media_stream=True,
    enable_mock_capture_devices=True,
    enable_write_console_messages_to_stdout=True,
    hardware_acceleration_policy=WebKit2.HardwareAccelerationPolicy.NEVER,
    media_playback_requires_user_gesture=True,
    user_agent=options.get("userAgent"),
)
content = WebKit2.UserContentManager()
content.add_script(
    WebKit2.UserScript(
        options["script"], WebKit2.UserContentInjectedFrames.TOP_FRAME, WebKit2.UserScriptInjectionTime.START
    )
)


def allow(_view, request):
    request.allow()
    return True


def open_window(_session):
    view = WebKit2.WebView(
        web_context=context, settings=settings, user_content_manager=content, is_controlled_by_automation=True
    )
    window = Gtk.Window(default_width=options["width"], default_height=options["height"], child=view)
    view.connect("permission-request", allow)
    view.connect("close", lambda _view: window.destroy())
    view.connect("web-process-terminated", lambda _view, why: print("CONSOLE ERROR", why, flush=True))
    window.show_all()
    window.present()
    view.grab_focus()
    view.load_uri("about:blank")
    return view


def start_session(_context, session):
    about = WebKit2.ApplicationInfo()
    about.set_name("rookery tests")
    about.set_version(1, 0, 0)
    session.set_application_info(about)
    session.connect("create-web-view", open_window)


context.connect("automation-started", start_session)
context.set_automation_allowed(True)
Gtk.main()
