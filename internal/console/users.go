package console

func (s *Server) routeUsers() {}
